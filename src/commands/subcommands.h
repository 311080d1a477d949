// Checks of subcommands, with the error texts of Redis, and HELP for commands that have none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "base/error.h"
#include "model/commands/table.h"
#include "model/reply.h"

namespace kvorum::node {

inline constexpr std::size_t kUnlimitedArguments = SIZE_MAX;

struct SubcommandForm {
  ByteView name;      // in upper case
  std::size_t least;  // arguments, including the command and the subcommand
  std::size_t most;
};

// Returns the name of the form that args[1] selects.
Result<ByteView> check_subcommand(std::span<const ByteView> args,
                                  std::span<const SubcommandForm> forms);
std::unexpected<Error> unknown_subcommand(std::span<const ByteView> args);
// An argument as an error message repeats it.
std::string quoted_argument(ByteView argument);

// The command, if the request is HELP of one whose help comes from the command table. Else null.
const cmd::CommandSpec* help_subject(std::span<const ByteView> args);
void reply_help(const cmd::CommandSpec& command, ReplyWriter& reply);

}  // namespace kvorum::node
