// Runs Redis commands on the records of keyspaces with conflict=merge.
//
// The handlers of kv/commands produce the replies and errors. A write runs on a table that has only
// the elements that it names, and its Edit is derived from what the handler leaves there.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "dynamo/merge/interpreter.h"
#include "kv/commands/scripts.h"
#include "kv/machine/machine.h"
#include "model/command.h"
#include "node/replication/leaderless/merge_commands.h"
#include "node/replication/leaderless/merge_table.h"

namespace kvorum::node {

class MergeInterpreter final : public dynamo::Interpreter {
 public:
  // A write may not grow a record beyond these; a merge may. Even if each of nine replicas fills a
  // record by itself, the result fits into a peer frame and into a backup's answer.
  static constexpr std::size_t kMaxElements = 250'000;
  static constexpr std::size_t kMaxBytes = std::size_t{64} << 20;
  // A reply may have to travel to another node, in one frame.
  static constexpr std::uint32_t kMaxReplyKb = 512 << 10;

  // The options outlive it.
  explicit MergeInterpreter(const kv::Options& options);

  // A command has one key: MSET, MGET, DEL and EXISTS come key by key, the first two as SET and
  // GET, and so do transactions (key_blocks.h). A read's own errors, such as a wrong type, are part
  // of its reply.
  Result<void> write(const Call& call, std::vector<dynamo::Edit>& edits, Bytes& reply) override;
  Result<void> read(const Call& call, Bytes& reply) override;
  bool update_view(const dynamo::MergeRecord& record, std::size_t elements) override;

  // For MergeBlock: runs one command that has an action. `edit` and `reply` are empty.
  Result<void> run(const Command& command, const Call& call, dynamo::Edit& edit, Bytes& reply);
  const kv::Options& options() const { return options_; }
  // For TIME in a script, in microseconds. No two calls return the same.
  std::int64_t next_script_time(WallMs now) {
    return script_time_us_ = std::max(clock_offset().rising_us(now), script_time_us_ + 1);
  }
  void set_clock_offset(ClockOffset offset) { scratch_.table().set_clock_offset(offset); }

 private:
  ClockOffset clock_offset() { return scratch_.table().clock_offset(); }
  // Decodes into `command_`, and returns the script sources behind it.
  std::optional<ByteView> decode_command(const Call& call);
  // Of `command_`. kNone: it is not for this interpreter.
  cmd::Merge action() const;
  void read_command(const Call& call, Bytes& reply);
  // Readies `command_` for a handler.
  void prepare_command();
  // Returns a table with as much of the record as `command_` needs.
  kv::Table& load(const Call& call);
  MergeTable& view_of(const dynamo::MergeRecord& record) const;
  bool read_directly(const Call& call, ReplyWriter& reply) const;
  void run_read(const Call& call, ReplyWriter& reply);

  // merge_writes.cc
  Result<void> write_command(cmd::Merge action, const Call& call, dynamo::Edit& edit, Bytes& reply);
  Result<void> derive(cmd::Merge action, const Call& call, dynamo::Edit& edit, Bytes& reply);
  Result<void> run_write(const Call& call, Bytes& reply);
  Result<void> remove_range(const Call& call, dynamo::Edit& edit, Bytes& reply);
  Result<void> pop(const Call& call, dynamo::Edit& edit, Bytes& reply);
  // These derive the Edit from the table after the handler.
  void derive_expiry(const Call& call, dynamo::Edit& edit);
  void derive_string(cmd::Merge action, const Call& call, dynamo::Edit& edit);
  void derive_increment(const Call& call, dynamo::Edit& edit);
  void derive_puts(dynamo::Edit& edit);
  void derive_changed_puts(const Call& call, dynamo::Edit& edit);
  Result<void> derive_restored(dynamo::Edit& edit);

  const kv::Options& options_;
  kv::Scripts scripts_;  // the handlers need one; it stays empty
  MergeTable scratch_;
  Command command_;  // borrows from the current call
  ElementNames names_;
  Version version_;  // of a key that the last handler has written
  std::int64_t script_time_us_ = 0;
};

}  // namespace kvorum::node
