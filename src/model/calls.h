// Which commands Op::kCall and Op::kAsk can be.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/ascii.h"
#include "model/command.h"
#include "model/commands/table.h"

namespace kvorum {

enum class Call : std::uint16_t {
#define KVORUM_CALL(name, number, ...) name = number,
#include "model/commands/all.def"
};

// EVAL, FCALL and their like.
[[gnu::always_inline]] inline bool is_script(const Command& command) {
  return cmd::is_call(command.op) && cmd::spec_of(command).has(cmd::kRunsScript);
}

// Approximate trimming removes batches of at most this many entries, unless number2 has another
// size.
inline constexpr std::int64_t kTrimBatchEntries = 100;
inline bool may_trim_stream(const Command& command) {
  const auto call = static_cast<Call>(command.number);
  return command.op == Op::kCall && (call == Call::xadd || call == Call::xtrim);
}

inline bool may_block(const Command& command) {
  return cmd::is_call(command.op) && cmd::spec_of(command).has(cmd::kBlocking);
}

// INCREX without BYFLOAT, which every replica can compute.
inline bool is_integer_increx(const Command& command) {
  return command.op == Op::kCall && static_cast<Call>(command.number) == Call::increx &&
         std::ranges::none_of(command.args, [](ByteView arg) { return same_word(arg, "BYFLOAT"); });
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
[[gnu::always_inline]] inline std::span<const ByteView> key_args(const Command& command) {
  return {command.args.data(),
          cmd::is_call(command.op) ? given_args(command) : command.args.size()};
}

}  // namespace kvorum
