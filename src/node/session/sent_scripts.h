// The partitions that a connection or a transaction has sent a script's text to.
#pragma once

#include <set>
#include <utility>

#include "base/bytes.h"
#include "base/ids.h"
#include "node/client_memory.h"

namespace kvorum::node {

struct SentScripts {
  using Entry = std::pair<Bytes, PartitionId>;  // with the script's SHA-1

  std::set<Entry> entries;
  Charge charge;
};

}  // namespace kvorum::node
