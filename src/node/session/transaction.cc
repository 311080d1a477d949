#include "node/session/transaction.h"

#include <utility>

#include "base/ascii.h"
#include "node/commands/command_table.h"

namespace kvorum::node {

ByteView transaction_word(std::span<const ByteView> args) {
  args = unwrapped(args);
  if (args.size() == 4 && same_word(args[0], "KV.ONCE")) {
    args = args.subspan(3);
  }
  for (const auto* word : {"MULTI", "EXEC", "DISCARD", "RESET", "QUIT", "WATCH"}) {
    if (!args.empty() && same_word(args[0], word)) {
      return word;
    }
  }
  return {};
}

// Refusing MULTI itself would not do: clients have sent what stands behind it by then, and it would
// run.
Result<void> begin_or_end(Transaction& transaction, Verb verb) {
  switch (verb) {
    case Verb::kMulti:
      if (transaction.is_open()) {
        return fail(ErrorCode::kGeneric, "MULTI calls can not be nested");
      }
      transaction.state = Transaction::State::kOpen;
      return {};
    case Verb::kExec:
    case Verb::kDiscard: {
      if (!transaction.is_open()) {
        return fail(ErrorCode::kGeneric, "{} without MULTI",
                    verb == Verb::kExec ? "EXEC" : "DISCARD");
      }
      const auto ended = std::exchange(transaction, {});
      return ended.state == Transaction::State::kRefused && verb == Verb::kExec
                 ? fail(ErrorCode::kExecAbort)
                 : Result<void>();
    }
    case Verb::kReset:
      transaction = {};
      return {};
    case Verb::kUnwatch:
      transaction.watched.clear();
      return {};
    default:
      return {};
  }
}

}  // namespace kvorum::node
