// Recognizes sources that hold only a part of a dataset. Importing one would look complete.
#pragma once

#include <cstddef>
#include <string>

#include "app/import/replica_link.h"

namespace kvorum::app::importer {

// The number of hash slots that a node has the data of, from its reply to CLUSTER NODES.
std::size_t count_own_slots(ByteView cluster_nodes);

// Fails if the server is a node of a Redis Cluster and lacks some slots.
Result<void> check_has_all_slots(ReplicaLink& source);

// For the base file of an append-only directory. Fails if later writes are in a file beside it.
Result<void> check_has_no_later_writes(const std::string& base_path);

}  // namespace kvorum::app::importer
