// Reads the lines of a script for `kvorum cli`.
#pragma once

#include <cstdio>
#include <functional>
#include <string>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::app {

// Gets a line without its LF, and its number. Returns whether to continue.
using ScriptLineVisitor = std::function<bool(ByteView, std::size_t)>;

// Stops at a line that is too long or is not text. A file is checked first, so none of its lines is
// visited then. The lines of a pipe are visited as they arrive. Errors begin with `name`.
Result<void> for_each_script_line(std::FILE* in, const std::string& name,
                                  const ScriptLineVisitor& visit);

}  // namespace kvorum::app
