// Audit files (docs/reference/positions.md#file-format).
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "check/positions/history.h"

namespace kvorum::check::positions {

// Passes the file to `sink` in pieces.
void write_history(const History& history, const std::function<void(std::string_view)>& sink);

// The file may be gzipped, and "-" is standard input. Errors name the file and the line.
Result<History> load_history(const std::string& path);
// The same from bytes; `name` stands for the path.
Result<History> parse_history(std::string_view bytes, const std::string& name);

}  // namespace kvorum::check::positions
