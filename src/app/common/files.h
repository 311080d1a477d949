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
// Takes the permissions of other users from a regular file that exists. New files get none, because
// of the program's umask.
void close_to_others(const std::filesystem::path& path);
// The same for the entries whose names match the regular expression, and for the directory itself
// if it has no others.
void close_own_files(const std::filesystem::path& directory, const char* names);

// The size limits of text files (docs/reference/resource-limits.md, Input files).
inline constexpr std::size_t kMaxTextBytes = std::size_t{1} << 20;
inline constexpr std::size_t kMaxConfigBytes = std::size_t{256} << 10;
inline constexpr std::size_t kMaxScenarioBytes = std::size_t{16} << 20;

// As text_in() has it; kConfig for what is no text, or is too large.
Result<std::string> read_file(const std::filesystem::path& path,
                              std::size_t max_bytes = kMaxTextBytes);

}  // namespace kvorum::app
