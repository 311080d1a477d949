// Replaces the keyspace table in group 0.
#pragma once

#include "model/command.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

// The compare-and-set that replaces `before`. It raises the versions in `after`.
struct TableUpdate {
  TableUpdate(const KeyspaceTable& before, KeyspaceTable& after);
  Command command() const;

  Bytes expected;
  Bytes value;
};

}  // namespace kvorum::node
