// The directory of a history: base-N.backup and log-N.history, which begin together, and a lock.
// A failed base has no file. One that may lack leaderless writes is base-N.backup.incomplete.
#pragma once

#include <cstdint>
#include <filesystem>
#include <vector>

#include "base/error.h"
#include "history/file.h"
#include "node/features/backup/format.h"

namespace kvorum::history {

std::filesystem::path base_path(const std::filesystem::path& directory, std::uint64_t number);
std::filesystem::path log_path(const std::filesystem::path& directory, std::uint64_t number);

// Opens the base, whether it is complete or not.
Result<File> open_base(const std::filesystem::path& directory, std::uint64_t number);

// The numbers of the files, ascending. Those of the logs are consecutive, unless one is missing.
struct Listing {
  std::vector<std::uint64_t> bases;
  std::vector<std::uint64_t> logs;
};
// Ignores other files. Errors are kConfig.
Result<Listing> list_directory(const std::filesystem::path& directory);

// Reads only the start of the file. Errors name it.
Result<node::BackupHeader> read_base_header(const File& base);

// Creates the directory if necessary, locks it for one follower while the result exists, and
// deletes the unfinished files of the previous one. Readers need no lock. Errors are kConfig, or
// kLocked if another follower has the lock.
Result<File> lock_directory(const std::filesystem::path& directory);

// Deletes the files that never got their final names. The caller must have the lock.
void delete_unfinished(const std::filesystem::path& directory);

// Deletes the oldest bases and their logs, as long as `keep` complete bases remain and the oldest
// of those is `keep` days old at `now`. Returns the numbers of the deleted bases.
Result<std::vector<std::uint64_t>> delete_expired(const std::filesystem::path& directory,
                                                  std::uint32_t keep, WallMs now);

}  // namespace kvorum::history
