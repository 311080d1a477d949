// Recognizes a copied data directory. The file BIRTH records its own birth time, which no tool that
// copies files can preserve.
#pragma once

#include <string>

#include "base/error.h"

namespace kvorum::app {

// False if the directory has no such file.
bool is_copied_directory(const std::string& path);
// Each start replaces the file, so that a tool that skips unchanged files copies it too.
Result<void> renew_birth_file(const std::string& path);

}  // namespace kvorum::app
