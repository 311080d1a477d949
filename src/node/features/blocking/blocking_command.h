// What a blocking command waits for, and what it runs when its turn comes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "commands/arguments.h"
#include "kv/commands/collections/blocking_pop.h"
#include "model/calls.h"
#include "node/features/blocking/messages.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

class FeedWatch;

class BlockingCommand {
 public:
  enum class Readiness : std::uint8_t {
    kUnknown,  // a value is being fetched from disk
    kEmpty,
    kAvailable,  // there are elements, for which others may have waited longer
    kMustRun,    // it takes nothing from others: for example, it fails
  };

  explicit BlockingCommand(const Command& command) : encoded_(encoded(command)) {}
  virtual ~BlockingCommand() = default;

  Command command() const { return decoded(encoded_); }
  ByteView encoding() const { return encoded_; }
  bool is_same(const BlockingCommand& other) const { return encoded_ == other.encoded_; }
  bool is_read() const { return demand_.count == 0; }
  // A read has no sources before the first inspect().
  const Demand& demand() const { return demand_; }
  std::int64_t timeout_ms() const { return timeout_ms_; }  // 0: none
  // While it is blocked, it is inspected at this interval even if no key changes. 0: never.
  std::int64_t retry_ms() const { return retry_ms_; }

  // Of a read for which inspect() has returned kMustRun: an estimate of its reply.
  virtual std::size_t reply_bytes(const kv::Table&) const { return 0; }
  virtual FeedWatch* as_feed_watch() { return nullptr; }
  // Empty for a command on streams.
  virtual std::optional<kv::BlockingPop::Form> pop_form() const { return std::nullopt; }
  // The partition must be unlocked, and at least as new as the command.
  virtual Readiness inspect(Partition& partition) = 0;
  // After inspect() has found nothing: whether the command runs anyway because time has passed.
  // `now` is log time.
  virtual bool is_due(WallMs /*now*/) { return false; }
  // Before is_due(): if the command would run only to reset its consumer's idle time, a write that
  // does so in its place. That can take no entry, so it needs no confirmation.
  virtual std::optional<Command> take_touch(WallMs /*now*/) { return std::nullopt; }
  // The command restricted to one source, so that it takes nothing that is reserved for others.
  virtual Command for_source(std::size_t /*source*/) const { return command(); }
  // Right before the command is applied, for `source` or all sources: keeps the deadline of the key
  // that it will pop from, which put_back() restores.
  virtual void note_deadline(const kv::Table&, std::optional<std::size_t> /*source*/) {}
  // The encoded commands that put back the elements of a recorded reply.
  virtual std::vector<Bytes> put_back(ByteView /*reply*/) const { return {}; }

 protected:
  Bytes encoded_;
  Demand demand_;
  std::int64_t timeout_ms_ = 0;
  std::int64_t retry_ms_ = 0;
};

inline Command make_call(Call call, std::initializer_list<ByteView> args) {
  Command command;
  command.op = cmd::kByCall.at(static_cast<std::size_t>(call))->op;
  command.flags = kMayBeLarge | kVersion6;
  command.number = static_cast<std::int64_t>(call);
  command.args = args;
  return command;
}

}  // namespace kvorum::node
