#include "app/common/help/command.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "app/common/help/help_pages.h"
#include "base/ascii.h"
#include "base/words.h"

namespace kvorum::app {
namespace {

std::string command_path(const CLI::App& app) {
  const auto* parent = app.get_parent();
  return parent == nullptr ? app.get_name() : command_path(*parent) + ' ' + app.get_name();
}

// CLI11 appends the validators to the type: "TEXT:{rocks,mem}".
std::vector<std::string> choices_in_type(ByteView type) {
  take_until(type, '{');
  auto list = take_until(type, '}');
  std::vector<std::string> choices;
  while (!list.empty()) {
    choices.emplace_back(take_until(list, ','));
  }
  return choices;
}

void describe_value(const CLI::Option& option, const std::string& path, Argument& argument) {
  const auto type = option.get_type_name();
  argument.choices = choices_in_type(type);
  argument.repeats = option.get_items_expected_max() > 1;
  argument.value_is_optional = option.get_items_expected_min() == 0;
  argument.default_value = argument.value_is_optional ? "" : option.get_default_str();
  const auto base = type.substr(0, type.find(':'));
  if (argument.positional()) {
    argument.value = upper(option.get_name());
  } else if (const auto name = value_name(path, argument.flags.back()); !name.empty()) {
    argument.value = name;
  } else {
    argument.value = base == "UINT" || base == "FLOAT" ? "N" : base;
  }
}

Argument describe_option(const CLI::Option& option, const std::string& path) {
  Argument argument;
  for (const auto& name : option.get_snames()) {
    argument.flags.push_back("-" + name);
  }
  for (const auto& name : option.get_lnames()) {
    argument.flags.push_back("--" + name);
  }
  argument.description = option.get_description();
  argument.required = option.get_required();
  if (option.get_items_expected_max() > 0) {
    describe_value(option, path, argument);
  }
  argument.section = argument.positional() ? "Arguments" : option.get_group();
  if (const auto title = argument.positional() ? "" : section_of(path, argument.flags.back());
      !title.empty()) {
    argument.section = title;
  }
  return argument;
}

void add_described_options(const CLI::App& app, bool with_help, CommandInfo& command) {
  for (const auto* option : app.get_options()) {
    if (!option->get_group().empty() && (with_help || option != app.get_help_ptr())) {
      command.arguments.push_back(describe_option(*option, command.path));
    }
  }
}

}  // namespace

bool Argument::takes_path() const {
  return value.starts_with("FILE") || value == "DIR" || value == "SOURCE" || value == "SCENARIO";
}

CommandInfo describe_command(const CLI::App& app) {
  CommandInfo command;
  command.name = app.get_name();
  command.path = command_path(app);
  command.summary = app.get_description();
  command.notes = app.get_footer();
  command.needs_subcommand = app.get_require_subcommand_min() > 0;
  add_described_options(app, true, command);
  const auto* parent = app.get_parent();
  if (app.get_fallthrough() && parent != nullptr && parent->get_parent() != nullptr) {
    add_described_options(*parent, false, command);
  }
  // --help is defined first, but it matters least.
  std::stable_partition(command.arguments.begin(), command.arguments.end(),
                        [](const Argument& argument) {
                          return argument.positional() || argument.flags.back() != "--help";
                        });
  for (const auto* subcommand : app.get_subcommands([](const CLI::App*) { return true; })) {
    command.subcommands.push_back(describe_command(*subcommand));
  }
  return command;
}

}  // namespace kvorum::app
