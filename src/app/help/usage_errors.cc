#include "app/help/usage_errors.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "text/nearest.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kShortestAbbreviation = 3;

// What the nearest candidate stands for, or else the first one that `typed` abbreviates.
std::optional<std::string_view> suggest(std::string_view typed, kvorum::Words candidates) {
  if (const auto nearest = kvorum::nearest(typed, candidates)) {
    return meaning(*nearest, candidates);
  }
  const auto found = std::ranges::find_if(candidates, [typed](const kvorum::Word& one) {
    return typed.size() >= kShortestAbbreviation && one.word.starts_with(typed);
  });
  return found == candidates.end() ? std::nullopt : std::optional(found->means);
}

std::string did_you_mean(std::optional<std::string_view> suggestion) {
  return suggestion ? fmt::format("; did you mean '{}'?", *suggestion) : "";
}

std::string_view without_dashes(std::string_view flag) {
  return flag.substr(std::min(flag.find_first_not_of('-'), flag.size()));
}

std::string unknown_option(const CommandInfo& command, const std::string& flag) {
  std::vector<kvorum::Word> candidates;
  for (const auto& argument : command.arguments) {
    for (const auto& name : argument.flags) {
      if (name == flag) {
        return fmt::format("{} must follow the subcommand", flag);
      }
      candidates.push_back({without_dashes(name), name});
    }
  }
  return fmt::format("unknown option '{}'{}", flag,
                     did_you_mean(suggest(without_dashes(flag), candidates)));
}

// `kvorum start` suggests `cluster start`.
std::string unknown_subcommand(const CommandInfo& command, const std::string& name) {
  std::vector<kvorum::Word> candidates;
  for (const auto& subcommand : command.subcommands) {
    candidates.push_back({subcommand.name, subcommand.name});
  }
  for (const auto& subcommand : command.subcommands) {
    for (const auto& inner : subcommand.subcommands) {
      candidates.push_back(
          {inner.name, std::string_view(inner.path).substr(command.path.size() + 1)});
    }
  }
  return fmt::format("unknown subcommand '{}'{}", name, did_you_mean(suggest(name, candidates)));
}

// `name` is a flag, or the name of a positional argument.
const Argument* argument_named(const CommandInfo& command, std::string_view name) {
  const auto found = std::ranges::find_if(command.arguments, [name](const Argument& one) {
    return one.positional() ? one.value == upper(name) : std::ranges::count(one.flags, name) > 0;
  });
  return found == command.arguments.end() ? nullptr : &*found;
}

// The text before and after the last `separator`.
std::optional<std::pair<std::string_view, std::string_view>> split_message(
    std::string_view text, std::string_view separator) {
  const auto at = text.rfind(separator);
  if (at == std::string_view::npos) {
    return std::nullopt;
  }
  return std::pair(text.substr(0, at), text.substr(at + separator.size()));
}

// `detail` is what follows "NAME: " in the message. Empty: it needs no rewording.
std::string reword_value_error(const Argument& argument, std::string_view name,
                               std::string_view detail) {
  if (const auto parts = split_message(detail, " not in {")) {
    std::vector<kvorum::Word> candidates(argument.choices.size());
    std::ranges::transform(argument.choices, candidates.begin(),
                           [](const std::string& choice) { return kvorum::Word{choice, choice}; });
    return fmt::format("{}: '{}' is not one of {}{}", name, parts->first,
                       fmt::join(argument.choices, ", "),
                       did_you_mean(suggest(parts->first, candidates)));
  }
  constexpr std::string_view kValue = "Value ";
  if (const auto parts = split_message(detail, " not in range ");
      parts && parts->first.starts_with(kValue)) {
    return fmt::format("{}: '{}' is not a number in the range {}", name,
                       parts->first.substr(kValue.size()), parts->second);
  }
  if (detail.starts_with("At Most ")) {
    return fmt::format("{} can be given only once", name);
  }
  if (detail.starts_with("1 required ")) {
    return fmt::format("{} needs a value", name);
  }
  return {};
}

}  // namespace

std::string unexpected_argument(const CommandInfo& command, const std::string& argument) {
  // Neither a URL nor an option's value is repeated, because it may contain a password.
  if (argument.size() > 1 && argument.starts_with('-')) {
    return unknown_option(command, argument.substr(0, argument.find('=')));
  }
  if (argument.find("://") != std::string::npos) {
    return argument_named(command, "--url") != nullptr ? "a cluster's URL must follow -u"
                                                       : "unexpected URL";
  }
  return command.subcommands.empty() ? fmt::format("unexpected argument '{}'", argument)
                                     : unknown_subcommand(command, argument);
}

std::string reword_parser_error(const CommandInfo& command, const std::string& message) {
  if (message == "A subcommand is required") {
    return "a subcommand is missing";
  }
  constexpr std::string_view kConversion = "Could not convert: ";
  if (const auto equals = message.find(" = ");
      message.starts_with(kConversion) && equals != std::string::npos) {
    return fmt::format("{}: '{}' is not a valid value",
                       message.substr(kConversion.size(), equals - kConversion.size()),
                       message.substr(equals + 3));
  }
  const auto name = message.substr(0, message.find_first_of(": "));
  const auto* const argument = argument_named(command, name);
  if (argument == nullptr) {
    return message;
  }
  const auto rest = std::string_view(message).substr(name.size());
  if (argument->positional() && rest == " is required") {
    return fmt::format("the argument {} is missing", argument->value);
  }
  const auto& shown_name = argument->positional() ? argument->value : name;
  const auto reworded =
      rest.starts_with(": ") ? reword_value_error(*argument, shown_name, rest.substr(2)) : "";
  return reworded.empty() ? message : reworded;
}

}  // namespace kvorum::app
