// The keys of a request that an audit has sampled, and the versions that a leaderless request wrote
// or read for them (docs/internals/leaderless.md, Positions for the audit).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "model/audit_record.h"
#include "model/lww_position.h"

namespace kvorum::node {

struct FollowedKey {
  struct Version {
    Level level;
    LwwPosition position;  // its stamp is 0 if the key has no version
    bool is_write = false;
    std::int32_t lifetime_ms = -1;  // as in AuditRequest
    std::vector<AuditDot> dots = {};
  };

  std::uint64_t hash = 0;
  PartitionId partition;
  std::string name;
  std::string prefix;
  // The rest is set by LeaderlessOperation.
  std::optional<std::size_t> result = {};  // in CoreRequests::Progress::results, from the last one
  std::size_t position = 0;                // among the command's keys
  std::optional<Version> version = {};     // empty if it cannot be compared
};

struct FollowedKeys {
  // Null if the key is not sampled.
  FollowedKey* find(ByteView key) {
    const auto hash = audit_hash(seed, key);
    const auto found = std::ranges::lower_bound(keys, hash, {}, &FollowedKey::hash);
    return found != keys.end() && found->hash == hash ? &*found : nullptr;
  }

  std::uint64_t seed = 0;
  std::vector<FollowedKey> keys;  // ascending by hash, each once
};

}  // namespace kvorum::node
