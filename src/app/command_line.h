// The subcommands of `kvorum`.
#pragma once

namespace kvorum::app {

// Runs the subcommand that the arguments name, and returns its exit code.
int run_command_line(int argc, char** argv);

}  // namespace kvorum::app
