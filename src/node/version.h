// What the nodes of a cluster may log, send and store is numbered: the cluster's version is the
// newest one that all of them can read (docs/architecture.md, Versions). Ask
// Replica::may_write(version), or Partition::Host's, before writing what an older one cannot read.
#pragma once

#include <cstdint>

#include "base/error.h"
#include "model/command.h"
#include "store/store.h"

namespace kvorum::node {

inline constexpr std::uint32_t kFirstVersion = 1;  // of programs that say none
using kvorum::kNewestVersion;

// What this disk knows of its cluster's version. kFormat: newer than this program.
Result<std::uint32_t> read_version(const store::Store& store);
store::Operation put_version(std::uint32_t version);

}  // namespace kvorum::node
