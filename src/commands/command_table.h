// Lookups in the command table (model/commands/table.h) for requests that are not parsed yet.
#pragma once

#include <cstddef>
#include <span>

#include "base/bytes.h"
#include "commands/commands.h"
#include "commands/prefixes.h"
#include "model/commands/table.h"

namespace kvorum::node {

using cmd::command_table;
using cmd::find_command;

// How many words stand in front of the command that a wrapper (KV.AT ...) runs; 0: it is none.
std::size_t wrapper_words(std::span<const ByteView> args);
// The command inside all wrappers; a wrapper that wraps nothing is left as it is.
inline std::span<const ByteView> unwrapped(std::span<const ByteView> args) {
  return Invocation(args).command().args;
}

// The row of the subcommand that `args` names, or else `spec` itself.
inline const CommandSpec& row_of(const CommandSpec& spec, std::span<const ByteView> args) {
  const auto* const subcommand = spec.subcommand_rank != UINT8_MAX && args.size() > 1
                                     ? cmd::find_subcommand(spec, args[1])
                                     : nullptr;
  return subcommand != nullptr ? *subcommand : spec;
}

// `spec` is a row of command_table().
ByteView upper_name(const CommandSpec& spec);

}  // namespace kvorum::node
