#include "node/base/session/transaction.h"

#include <utility>

#include "base/checksum.h"
#include "commands/command_table.h"
#include "model/keys.h"

namespace kvorum::node {

std::optional<Slot> slot_of_any_key(const Command& command) {
  std::optional<Slot> slot;
  each_key(command, [&slot](ByteView key) { slot = slot ? slot : slot_of(key); });
  return slot;
}

void Transaction::note_refused(std::span<const ByteView> args) {
  if (!is_open() || refused_slot) {
    return;
  }
  const auto parsed = parse(Invocation(args).command(), {.value_bytes = kMaxValueBytes});
  if (parsed && parsed->handler == Handler::kData) {
    refused_slot = slot_of_any_key(parsed->command);
  }
}

std::optional<Slot> Transaction::slot() const {
  return slot_of_any_key({.op = Op::kExec, .args = {"", commands}});
}

ByteView transaction_word(const Invocation& call) {
  const auto* spec = call.command().args.size() == 4 ? call.innermost().spec : call.command().spec;
  return spec != nullptr && spec->has(cmd::kNotQueued) ? upper_name(*spec) : ByteView();
}

// Refusing MULTI itself would not do: clients have sent what stands behind it by then, and it would
// run.
Result<void> begin_or_end(Transaction& transaction, Handler handler) {
  switch (handler) {
    case Handler::kMulti:
      if (transaction.is_open()) {
        return fail(ErrorCode::kGeneric, "MULTI calls can not be nested");
      }
      transaction.state = Transaction::State::kOpen;
      return {};
    case Handler::kExec:
    case Handler::kDiscard: {
      if (!transaction.is_open()) {
        return fail(ErrorCode::kGeneric, "{} without MULTI",
                    handler == Handler::kExec ? "EXEC" : "DISCARD");
      }
      const auto ended = std::exchange(transaction, {});
      return ended.state == Transaction::State::kRefused && handler == Handler::kExec
                 ? fail(ErrorCode::kExecAbort)
                 : Result<void>();
    }
    case Handler::kReset:
      std::exchange(transaction, {});  // an assignment would keep the buffer of its commands
      return {};
    case Handler::kUnwatch:
      if (transaction.is_watching()) {
        transaction.watching = Transaction::Watching::kEnded;
      }
      return {};
    default:
      return {};
  }
}

}  // namespace kvorum::node
