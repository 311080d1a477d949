// What the help says beyond the descriptions of the options. `path` is like "kvorum cluster start".
#pragma once

#include <string_view>

namespace kvorum::app {

struct HelpPage {
  std::string_view path;
  std::string_view examples;  // a line each; e2e/help_examples runs them
  std::string_view exit_codes = "0 done, 1 failed, 2 bad input";
};

// Every command has one.
const HelpPage& help_page(std::string_view path);

// The title of the section that lists this flag; empty: the option's own group.
std::string_view section_of(std::string_view path, std::string_view flag);

// The placeholder for this flag's value, such as "DIR"; empty: derived from its type.
std::string_view value_name(std::string_view path, std::string_view flag);

}  // namespace kvorum::app
