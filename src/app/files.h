// Whole files, as texts.
#pragma once

#include <filesystem>
#include <string>

#include "base/error.h"

namespace kvorum::app {

// Makes the folders that lead there. Errors: kIo, one line with the path.
Result<void> write_file(const std::filesystem::path& path, const std::string& text);
// As replace_file(), but nobody but this user may read it, from its creation on. Makes the folders.
Result<void> write_secret(const std::filesystem::path& path, const std::string& text);
// Whole or not at all, also after a crash: a new file, synced, takes the old one's place.
Result<void> replace_file(const std::filesystem::path& path, const std::string& text);
// As text_in() has it; kConfig for what is no text.
Result<std::string> read_file(const std::filesystem::path& path);

}  // namespace kvorum::app
