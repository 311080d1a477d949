// Decides whether an append-only file (AOF) is newer than a snapshot beside it. Redis leaves its
// append-only files behind when `appendonly` is turned off, and then saves only snapshots.
#pragma once

#include <filesystem>
#include <vector>

#include "importer/source/dataset.h"

namespace kvorum::app::importer {

// False if in doubt. A copy can reset modification times, so they count only if that of the AOF's
// base agrees with the creation time inside it.
bool is_aof_newer(const std::vector<Part>& aof, const std::filesystem::path& snapshot);

}  // namespace kvorum::app::importer
