// What must be checked in a TOML text before toml11 parses it.
#pragma once

#include <string>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::app {

// toml11 recurses without a limit, and takes quadratic time for many values. It also does not name
// a character such as a no-break space. Errors are kConfig, and begin with the file and the line.
Result<void> check_toml_text(ByteView text, const std::string& file_name);

}  // namespace kvorum::app
