#include "app/help/help.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "app/common/help/help_text.h"
#include "app/common/shell/cli_words.h"
#include "app/common/verbs.h"
#include "app/help/completion.h"
#include "app/help/usage_errors.h"

namespace kvorum::app {
namespace {

int print_help_of(const CommandInfo& program, const std::vector<std::string>& names) {
  if (names.size() == 1 && names[0] == "levels") {
    fmt::print("{}", help(names[0]));
    return kOk;
  }
  const auto* command = &program;
  for (const auto& name : names) {
    const auto found = std::ranges::find(command->subcommands, name, &CommandInfo::name);
    if (found == command->subcommands.end()) {
      return complain(kBadInput, unexpected_argument(*command, name));
    }
    command = &*found;
  }
  fmt::print("{}", help_text(*command));
  return kOk;
}

}  // namespace

void set_help_format(CLI::App& app) {
  app.set_help_flag("-h,--help", "Show this help");
  app.formatter_fn([](const CLI::App* command, const std::string&, CLI::AppFormatMode) {
    return help_text(describe_command(*command));
  });
}

void add_help_verbs(CLI::App& app, int& exit_code) {
  const auto shell = std::make_shared<std::string>();
  auto* completion = app.add_subcommand("completion", "Print the completion script for a shell");
  completion->add_option("shell", *shell, "bash or zsh. The Debian package installs both scripts")
      ->check(CLI::IsMember({"bash", "zsh"}))
      ->required();
  completion->callback([&app, shell] {
    const auto program = describe_command(app);
    fmt::print("{}", *shell == "bash" ? bash_completion(program) : zsh_completion(program));
  });

  const auto names = std::make_shared<std::vector<std::string>>();
  auto* help = app.add_subcommand("help", "Show the usage of a subcommand");
  help->add_option("subcommand", *names,
                   "Its name, such as: cluster start. `levels` lists the consistency levels");
  help->callback(
      [&app, names, &exit_code] { exit_code = print_help_of(describe_command(app), *names); });
}

int report_usage_error(const CLI::App& app, const CLI::Error& error) {
  const auto* chosen = &app;
  while (!chosen->get_subcommands().empty()) {
    chosen = chosen->get_subcommands().front();
  }
  const auto command = describe_command(*chosen);
  auto extras = app.remaining(true);
  std::erase(extras, "--");
  // A mistyped option often explains why a required one is missing, or why its value was taken for
  // a positional argument.
  const bool blames_extras =
      !extras.empty() && (extras.front().starts_with("--") ||
                          dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr ||
                          dynamic_cast<const CLI::RequiredError*>(&error) != nullptr);
  auto line = blames_extras ? unexpected_argument(command, extras.front())
                            : reword_parser_error(command, error.what());
  // A bare -h was probably meant as --help. It stays an error for scripts: `kvorum ready -h
  // $EMPTY`.
  if (line == "--host needs a value") {
    fmt::print("{}\n", help_text(command));
    std::fflush(stdout);
  }
  const auto names_a_cluster = [](const std::string& argument) {
    return argument == "-p" || argument.starts_with("--only-db");
  };
  if (command.name == "restore" &&
      (chosen->count("-h") > 0 || std::ranges::any_of(extras, names_a_cluster))) {
    line += "; to restore a database into a running cluster, use `kvorum import FILE --only-db N`";
  }
  std::ranges::replace(line, '\n', ' ');
  return complain(kBadInput, fmt::format("{} (try `{} --help`)", line, command.path));
}

}  // namespace kvorum::app
