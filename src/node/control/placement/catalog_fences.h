// The leader of a placed partition logs the fences of the script catalog
// (kv/commands/script_catalog.h), since the node that changes the catalog may have no replica.
#pragma once

#include <map>

#include "model/keyspaces/keyspace.h"
#include "node/replication/ordered/script_directory.h"

namespace kvorum::node {

class CatalogFences {
 public:
  CatalogFences(const Partitions& partitions, const ScriptDirectory& directory)
      : partitions_(partitions), directory_(directory) {}

  // Returns whether a fence is still to be applied.
  bool raise(const Keyspace& keyspace);
  void forget_closed();

 private:
  const Partitions& partitions_;
  const ScriptDirectory& directory_;
  std::map<PartitionId, std::pair<Term, std::int64_t>> proposed_;  // the last revision
};

}  // namespace kvorum::node
