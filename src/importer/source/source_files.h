// Opens the files that a path stands for.
#pragma once

#include <string>
#include <vector>

#include "importer/source/dataset.h"

namespace kvorum::app::importer {

// The names of the base file and the incremental files of an append-only directory, in order.
Result<std::vector<std::string>> parse_manifest(ByteView text);

// A path is an RDB file, a backup, an append-only file, a manifest, or a directory with a manifest
// or with RDB files. Fails for a single file of an append-only directory, because importing it
// would look complete, and for a directory in which it is unclear which files have the current
// data.
Result<std::vector<Part>> open_source_files(const std::vector<std::string>& paths,
                                            Console& console);

}  // namespace kvorum::app::importer
