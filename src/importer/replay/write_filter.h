// What a write of an append-only file or a replication stream does to the database of --only-db.
#pragma once

#include <cstdint>

#include "importer/database_map.h"
#include "importer/target/target.h"

namespace kvorum::app::importer {

enum class WriteEffect : std::uint8_t {
  kNone,
  kAsWritten,           // always, if all databases are imported
  kDeletesKey,          // MOVE to another database
  kNeedsOtherDatabase,  // its result may depend on data that is not imported
};

// The source has executed the write in `database`.
WriteEffect effect_of(Arguments command, std::uint64_t database, const DatabaseMap& mapping);

}  // namespace kvorum::app::importer
