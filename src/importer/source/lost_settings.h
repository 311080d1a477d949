// What an import from a backup leaves out besides keys: the keyspace's feed, policies and limit.
#pragma once

#include "importer/replay/replayer.h"
#include "importer/source/dataset.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::app::importer {

// Lists those that the destination lacks as omissions. Settings that it has are its own choice,
// whatever their values, and so are all settings of a destination that --map-db has named.
Result<void> report_lost_settings(const Keyspace& original, const Dataset& dataset,
                                  const Destination& to);

}  // namespace kvorum::app::importer
