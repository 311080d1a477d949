// The findings of an audit, for people and for programs.
#pragma once

#include <string>
#include <string_view>

#include "check/positions/check.h"

namespace kvorum::check::positions {

// One sentence that names the two requests and the rule.
std::string describe(const History& history, const Violation& violation);

// The verdict, a table by prefix and level, examples of violations, and what was not checked.
// It is safe to print on a terminal.
std::string report_text(const History& history, const Findings& findings);

// One JSON object, without a newline. It names `file` unless that is empty.
std::string report_json(const History& history, const Findings& findings,
                        std::string_view file = {});

}  // namespace kvorum::check::positions
