// A stored KV.ONCE reply can be neither dropped nor refused, so their limit stops new clients.
#pragma once

#include "base/error.h"
#include "model/command.h"
#include "model/keyspace.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"

namespace kvorum::node {

// `open` is KV.ONCE OPEN.
Result<void> admit_once_client(const Runtime& runtime, const Partitions& partitions,
                               const Keyspace& keyspace, const Command& open);

}  // namespace kvorum::node
