// A kvorum backup as the source of an import. One keyspace is converted as for an RDB export.
#pragma once

#include "importer/source/dataset.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::app::importer {

// Reads only the header.
Result<KeyspaceTable> read_backup_keyspaces(const Part& backup);

// Checks the whole backup, and returns a temporary RDB file that has the keyspace under its number.
// It may lack the keys that `mapping` leaves out, and has a warning for whatever else it lacks.
Result<Part> convert_backup(const Part& backup, const Keyspace& keyspace,
                            const DatabaseMap& mapping, WallMs now, Console& console);

}  // namespace kvorum::app::importer
