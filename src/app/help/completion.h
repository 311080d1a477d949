// Completion scripts for shells, generated from the description of the command line.
#pragma once

#include <string>

#include "app/common/help/command.h"

namespace kvorum::app {

std::string bash_completion(const CommandInfo& program);
std::string zsh_completion(const CommandInfo& program);

}  // namespace kvorum::app
