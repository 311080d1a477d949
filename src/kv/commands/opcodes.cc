#include "kv/commands/opcodes.h"

#include "kv/commands/execute.h"
#include "model/calls.h"
#include "model/transaction.h"

namespace kvorum::kv {

bool is_supported(const Command& command) {
  return !any_command(command, [](const Command& one) {
    return one.flags >= kFirstUnknownFlag ||
           !(cmd::is_call(one.op) ? cmd::is_known_call(one.number) : is_known(one.op));
  });
}

std::uint32_t version_needed(const Command& command) {
  const auto is_new = [](const Command& one) {
    return is_write(one.op) && one.op >= Op::kExecWatched;
  };
  return any_command(command, is_new) ? kFirstNamedVersion : 0;
}

}  // namespace kvorum::kv
