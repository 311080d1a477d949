// Operators know keyspaces by name, and most modules know only the numbers of partitions.
#pragma once

#include <string>

#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

// Appends " (keyspace 'NAME')" to a log line that mentions "partition NUMBER" and no keyspace.
void add_keyspace_name(const KeyspaceTable& keyspaces, std::string& line);

}  // namespace kvorum::node
