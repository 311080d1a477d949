#include "kv/opcodes.h"

#include "kv/commands/execute.h"
#include "model/calls.h"
#include "model/transaction.h"

namespace kvorum::kv {
namespace {

// A command in a transaction in KV.ONCE. Anything deeper is never executed.
constexpr int kMaxCommandNesting = 2;

// Whether the predicate holds for the command, or for one inside it.
template <class Predicate>
bool any_command(const Command& command, Predicate predicate, int depth = 0) {
  bool found = predicate(command);
  if (found || depth == kMaxCommandNesting) {
    return found;
  }
  if (is_once(command.op) && !command.args.empty()) {
    Reader reader(command.args[0]);
    Command inner;
    found = decode(reader, inner) && any_command(inner, predicate, depth + 1);
  } else if (is_transaction(command.op) && command.args.size() > 1) {
    each_command(command, [&](const Command& inner) {
      found = any_command(inner, predicate, depth + 1);
      return !found;
    });
  }
  return found;
}

}  // namespace

bool is_supported(const Command& command) {
  return !any_command(command, [](const Command& one) {
    return cmd::is_call(one.op) ? cmd::spec_of(one).name.empty() : !is_known(one.op);
  });
}

std::uint32_t version_needed(const Command& command) {
  const auto is_new = [](const Command& one) {
    return is_write(one.op) && one.op >= Op::kExecWatched;
  };
  return any_command(command, is_new) ? kFirstNamedVersion : 0;
}

}  // namespace kvorum::kv
