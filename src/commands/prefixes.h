// KV.AT, KV.CONTEXT, KV.IF and KV.RECEIPT, which stand before a command and may nest.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "commands/commands.h"
#include "dynamo/records/client_context.h"
#include "model/command.h"
#include "model/levels/level.h"

namespace kvorum::node {

struct Wrappers {
  std::optional<Level> level;
  std::optional<dynamo::ClientContext> context;
  std::optional<std::uint64_t> if_version;  // packed; 0: the row must not be there
  bool receipt = false;

  // For commands that inspect replicas.
  bool asks_for_own_replicas() const {
    return level && (level->kind == LevelKind::kEventual || level->kind == LevelKind::kPrefix);
  }
};

// A request's arguments. Its wrappers and its name are resolved once, and only on demand.
class Invocation {
 public:
  explicit Invocation(std::span<const ByteView> args) : args_(args) {}

  std::span<const ByteView> args() const { return args_; }
  // Inside all wrappers, such as KV.AT. A wrapper that wraps nothing is left as it is.
  const NamedArgs& command() const { return *resolved().command_; }
  // Or the error of the first invalid one.
  const Result<Wrappers>& wrappers() const { return *resolved().wrappers_; }
  bool is_wrapped() const { return command().args.size() < args_.size(); }
  // Whether the command is KV.ONCE with a client id, a sequence number and a command.
  bool is_once_write() const {
    const auto& [args, spec] = command();
    return spec != nullptr && spec->handler == Handler::kKvOnce && args.size() > kOnceArguments;
  }
  // Also inside KV.ONCE.
  NamedArgs innermost() const {
    return is_once_write() ? Invocation(command().args.subspan(kOnceArguments)).command()
                           : command();
  }

 private:
  static constexpr std::size_t kOnceArguments = 3;

  void resolve() const;
  const Invocation& resolved() const {
    if (!command_) {
      resolve();
    }
    return *this;
  }

  std::span<const ByteView> args_;
  mutable std::optional<NamedArgs> command_;
  mutable std::optional<Result<Wrappers>> wrappers_;
};

// Makes the condition of KV.IF a part of the command.
Result<void> condition(const Wrappers& around, Command& command);

}  // namespace kvorum::node
