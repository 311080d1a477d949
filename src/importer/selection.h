// Finds the database that --only-db names in the source, and the name of its destination.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "importer/job_options.h"
#include "importer/source/dataset.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::app::importer {

struct Selection {
  std::uint64_t database = 0;
  std::optional<std::string> destination = {};  // empty: the database with the same number
  std::optional<Keyspace> keyspace = {};        // if the source is a backup
};

// `files` is empty if the source is a server.
Result<Selection> select_database(const SelectionFlags& flags, const std::vector<Part>& files);

// For an import without --only-db.
Result<void> check_has_no_backup(const std::vector<Part>& files);

}  // namespace kvorum::app::importer
