// Which commands Op::kCall and Op::kAsk can be.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "model/command.h"
#include "model/commands/table.h"

namespace kvorum {

enum class Call : std::uint16_t {
#define KVORUM_CALL(name, number, ...) name = number,
#include "model/commands/all.def"
};

// EVAL, FCALL and their like.
inline bool is_script(const Command& command) {
  return cmd::is_call(command.op) && cmd::spec_of(command).has(cmd::kRunsScript);
}

inline bool may_block(const Command& command) {
  return cmd::is_call(command.op) && cmd::spec_of(command).has(cmd::kBlocking);
}

// Whether it has an option that version 6 added to an older command.
inline bool has_version6_option(const Command& command) {
  const auto call = static_cast<Call>(command.number);
  switch (command.op) {
    case Op::kSet:
      return command.has(kIfEqual);
    case Op::kLoadLibrary:
    case Op::kLibraries:
      return command.number != 0;
    case Op::kCall:
      return call == Call::geosearchstore && command.has(kFromRadius);
    case Op::kAsk:
      return (call == Call::zrank || call == Call::zrevrank) && command.args.size() > 2;
    default:
      return false;
  }
}

// Whose keys show only when it runs.
inline bool finds_keys(const Command& command) {
  return cmd::is_call(command.op) && cmd::spec_of(command).has(cmd::kUndeclaredKeys);
}

// How many arguments the client gave: behind them a node may have put what its user may do.
inline std::size_t given_args(const Command& command) {
  return command.args.size() - (command.has(kOfUser) && !command.args.empty() ? 1 : 0);
}

// The arguments to which the command's key specs apply.
inline std::span<const ByteView> key_args(const Command& command) {
  return {command.args.data(),
          cmd::is_call(command.op) ? given_args(command) : command.args.size()};
}

}  // namespace kvorum
