// Messages about a wrong command line.
#pragma once

#include <string>

#include "app/common/help/command.h"

namespace kvorum::app {

// For an argument that `command` does not take, with a suggestion if it looks mistyped.
std::string unexpected_argument(const CommandInfo& command, const std::string& argument);

// Rewords a message of CLI11. One that it does not recognize is returned unchanged.
std::string reword_parser_error(const CommandInfo& command, const std::string& message);

}  // namespace kvorum::app
