#include "app/common/help/help_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "app/common/help/help_pages.h"
#include "base/words.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kHelpWidth = 100;
constexpr std::size_t kDescriptionColumn = 28;

// For text that starts in column `indent`. Ends with a newline.
std::string wrap_paragraph(std::string_view text, std::size_t indent) {
  std::string out;
  while (indent + text.size() > kHelpWidth) {
    const auto end = std::min(text.rfind(' ', kHelpWidth - indent), text.size());
    out += fmt::format("{}\n{:{}}", text.substr(0, end), "", indent);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return out.append(text) + '\n';
}

std::string wrap_lines(std::string_view text, std::string_view prefix = "") {
  std::string out;
  while (!text.empty()) {
    out += prefix;
    out += wrap_paragraph(take_until(text, '\n'), prefix.size());
  }
  return out;
}

std::string argument_syntax(const Argument& argument) {
  if (argument.positional()) {
    return argument.value + (argument.repeats ? "..." : "");
  }
  auto flags = fmt::format("{}", fmt::join(argument.flags, ", "));
  const auto value = argument.choices.empty() ? argument.value
                                              : fmt::format("{}", fmt::join(argument.choices, "|"));
  if (value.empty()) {
    return flags;
  }
  return argument.value_is_optional ? fmt::format("{} [{}]", flags, value) : flags + ' ' + value;
}

std::string argument_entry(const Argument& argument) {
  auto description = argument.description;
  if (!argument.default_value.empty()) {
    description += fmt::format(" (default {})", argument.default_value);
  }
  if (argument.required && !argument.positional()) {
    description += " (required)";
  }
  return help_entry(argument_syntax(argument), description);
}

std::string usage_line(const CommandInfo& command) {
  auto usage = fmt::format("Usage: {} [OPTIONS]", command.path);
  for (const auto& argument : command.arguments) {
    if (argument.required) {
      usage += ' ' + argument_syntax(argument);
    } else if (argument.positional()) {
      usage += fmt::format(" [{}]", argument_syntax(argument));
    }
  }
  if (!command.subcommands.empty()) {
    usage += command.needs_subcommand ? " SUBCOMMAND" : " [SUBCOMMAND]";
  }
  return usage + '\n';
}

std::string argument_sections(const CommandInfo& command) {
  std::vector<std::string> titles = {"Arguments", "Options"};
  for (const auto& argument : command.arguments) {
    if (std::ranges::count(titles, argument.section) == 0) {
      titles.push_back(argument.section);
    }
  }
  std::string out;
  for (const auto& title : titles) {
    std::string entries;
    for (const auto& argument : command.arguments) {
      entries += argument.section == title ? argument_entry(argument) : "";
    }
    out += entries.empty() ? "" : fmt::format("\n{}:\n{}", title, entries);
  }
  return out;
}

}  // namespace

std::string help_entry(std::string_view term, std::string_view description) {
  const auto head = fmt::format("  {}  ", term);
  const auto start = head.size() <= kDescriptionColumn
                         ? fmt::format("{:{}}", head, kDescriptionColumn)
                         : fmt::format("  {}\n{:{}}", term, "", kDescriptionColumn);
  return start + wrap_paragraph(description, kDescriptionColumn);
}

std::string help_text(const CommandInfo& command) {
  auto out = wrap_lines(command.summary) + '\n' + usage_line(command);
  if (!command.subcommands.empty()) {
    out += "\nSubcommands:\n";
  }
  for (const auto& subcommand : command.subcommands) {
    out += help_entry(subcommand.name, subcommand.summary);
  }
  out += argument_sections(command);
  if (!command.notes.empty()) {
    out += '\n' + wrap_lines(command.notes);
  }
  const auto& page = help_page(command.path);
  return out + fmt::format("\nExamples:\n{}\nExit codes:\n{}", wrap_lines(page.examples, "  "),
                           wrap_lines(page.exit_codes, "  "));
}

}  // namespace kvorum::app
