// Which logged commands this program can apply, and which cluster version they need.
#pragma once

#include <cstdint>

#include "base/work_containers.h"
#include "model/command.h"
#include "model/transaction.h"

namespace kvorum::kv {

// Whether this program knows the opcode, call number and flags of the command, and of the commands
// inside it. Wrong arguments are another matter: every program answers them with the same error.
bool is_supported(const Command& command);

// The cluster version that the command needs. 0: one before kFirstNamedVersion.
std::uint32_t version_needed(const Command& command);

// A command in a transaction in KV.ONCE. Anything deeper is never executed.
inline constexpr int kMaxCommandNesting = 2;

// Whether the predicate holds for the command, or for one inside it. It may yield.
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
      work::charge(work::kElementNs);
      found = any_command(inner, predicate, depth + 1);
      return !found;
    });
  }
  return found;
}

}  // namespace kvorum::kv
