// Connects the help, the completion scripts and the usage errors to the parser.
#pragma once

namespace CLI {
class App;
class Error;
}  // namespace CLI

namespace kvorum::app {

// Must precede the subcommands, which inherit it.
void set_help_format(CLI::App& app);

// Adds `kvorum completion` and `kvorum help`.
void add_help_verbs(CLI::App& app, int& exit_code);

// Prints one line that says what is wrong with the command line, and returns kBadInput.
int report_usage_error(const CLI::App& app, const CLI::Error& error);

}  // namespace kvorum::app
