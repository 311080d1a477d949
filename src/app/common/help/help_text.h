// The output of --help, in at most 100 columns.
#pragma once

#include <string>
#include <string_view>

#include "app/common/help/command.h"

namespace kvorum::app {

std::string help_text(const CommandInfo& command);

// An indented term, and its description wrapped in a second column. Ends with a newline.
std::string help_entry(std::string_view term, std::string_view description);

}  // namespace kvorum::app
