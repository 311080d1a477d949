#include "app/server/flag_variables.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

const std::string& setting_of(const CLI::Option* option) { return option->get_single_name(); }

// The arguments that the flag's variable stands for. A switch that is off has none.
std::vector<std::string> variable_arguments(const CLI::Option* option,
                                            const Environment& environment) {
  const auto text = environment.find(setting_of(option));
  if (!text) {
    return {};
  }
  if (option->get_items_expected_max() > 1) {
    return split_list(*text);
  }
  if (option->get_items_expected_max() == 1) {
    return {*text};
  }
  const auto on = parse_switch(*text);
  if (!on.has_value()) {
    throw CLI::ValidationError(variable_name(setting_of(option)) + " must be true or false");
  }
  return *on ? std::vector<std::string>{"true"} : std::vector<std::string>{};
}

void set_from_variable(CLI::Option* option, const std::vector<std::string>& arguments) {
  try {
    for (const auto& argument : arguments) {
      option->add_result(argument);
    }
    option->run_callback();
  } catch (const CLI::ParseError& error) {
    throw CLI::ValidationError(variable_name(setting_of(option)), error.what());
  }
}

void read_flag_variables(const std::vector<CLI::Option*>& options, Environment& environment) {
  for (const auto* option : options) {
    if (option->count() > 0) {
      environment.erase(setting_of(option));
      for (const auto* excluded : option->get_excludes()) {
        // Without their list, the nodes would each bootstrap a cluster of their own.
        if (setting_of(excluded) == "peers" && excluded->count() == 0 &&
            environment.find("peers")) {
          throw CLI::ValidationError(
              fmt::format("KVORUM_PEERS cannot be used with {}", option->get_name()));
        }
        environment.erase(setting_of(excluded));
      }
    }
  }
  for (auto* option : options) {
    const auto arguments = variable_arguments(option, environment);
    if (arguments.empty()) {
      continue;
    }
    const auto needs = option->get_needs();
    const auto missing = std::ranges::find_if(needs, [&](const CLI::Option* needed) {
      return needed->count() == 0 && variable_arguments(needed, environment).empty();
    });
    if (missing == needs.end()) {
      set_from_variable(option, arguments);
    } else {
      complain(kOk, fmt::format("warning: {} is ignored without {}",
                                variable_name(setting_of(option)), (*missing)->get_name()));
      environment.erase(setting_of(option));
    }
  }
}

void apply_flag_variables(const std::vector<CLI::Option*>& options, Environment& environment) {
  auto known = setting_variables();
  std::set<std::string> also_keys;
  for (const auto* option : options) {
    if (!known.insert(variable_name(setting_of(option))).second) {
      also_keys.insert(setting_of(option));
    }
  }
  for (const auto& name : environment.names()) {
    if (!known.contains(name)) {
      complain(kOk, fmt::format("warning: {} is not a setting, and is ignored", name));
    }
  }
  read_flag_variables(options, environment);
  // As flags, they apply to this node alone. Nodes that join through it would inherit the keys.
  for (const auto& setting : also_keys) {
    environment.erase(setting);
  }
}

}  // namespace

// CLI11's envname() cannot name the variable in an error, and version 2.4 ignores invalid values.
// The callback of a later, hidden option runs after the command line is read, and before CLI11
// checks which options are required.
void add_flag_variables(CLI::App* command, Environment& environment) {
  const auto options = command->get_options([command](CLI::Option* option) {
    return option != command->get_help_ptr() && option->nonpositional() &&
           !option->get_group().empty();
  });
  auto* hook = command->add_option_function<std::string>(
      "--read-environment", [command, options, &environment](const std::string&) {
        if (command->get_help_ptr()->count() == 0) {
          apply_flag_variables(options, environment);
        }
      });
  hook->group("")->default_str("on");
  command->preparse_callback([hook](std::size_t) { hook->force_callback(); });
}

}  // namespace kvorum::app
