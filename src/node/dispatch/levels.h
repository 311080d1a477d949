// Decides at which consistency level a keyspace serves a request (docs/developing/consistency.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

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

  // The data commands that were refused with -LEVEL, for INFO levels.
  void count_refusal(LevelClass asked) { ++refusals_[{asked.kind, asked.write}]; }
  std::uint64_t refusals(LevelKind asked, bool write) const {
    const auto found = refusals_.find({asked, write});
    return found == refusals_.end() ? 0 : found->second;
  }
  void reset_refusals() { refusals_.clear(); }

 private:
  Result<Level> resolve_ordered(const Level& asked, bool write) const;

  Runtime& runtime_;
  const Metadata& metadata_;
  const VersionGate& version_;
  std::map<std::pair<LevelKind, bool>, std::uint64_t> refusals_;
};

}  // namespace kvorum::node
