// Decides at which consistency level a keyspace serves a request (docs/developing/consistency.md).
#pragma once

#include <optional>

#include "model/keyspace.h"
#include "model/level.h"
#include "node/cluster/metadata.h"
#include "node/cluster/version_gate.h"
#include "node/runtime.h"

namespace kvorum::node {

class Levels {
 public:
  Levels(Runtime& runtime, const Metadata& metadata, const VersionGate& version)
      : runtime_(runtime), metadata_(metadata), version_(version) {}

  // An error if the keyspace cannot honour `asked`.
  Result<Level> resolve(const Keyspace& keyspace, const std::optional<Level>& asked,
                        bool write) const;

 private:
  Result<Level> resolve_ordered(const Level& asked, bool write) const;

  Runtime& runtime_;
  const Metadata& metadata_;
  const VersionGate& version_;
};

}  // namespace kvorum::node
