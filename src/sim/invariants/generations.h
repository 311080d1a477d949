// Rewrites, snapshots and repairs fill a new generation, and then switch to it. Whether they end
// or are interrupted, the next stored state must match its digest.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "kv/machine/stored_digest.h"
#include "sim/engine/server.h"

namespace kvorum::sim {

// The digests of a partition's durable records. Empty unless they match its state record.
std::optional<kv::DigestParts> durable_digests(const Server& server, PartitionId id);

class Generations {
 public:
  // Notes the stages at which the process has ended.
  void on_start(const Server& server);
  void on_write(const Server& server, const store::Operation& operation);
  // After each turn. Returns a partition whose durable records do not match their digest.
  std::optional<PartitionId> check(const Server& server);

  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

 private:
  struct Copy {
    Generation generation;
    bool is_rewrite = false;
    bool is_in_memory = false;  // the state machine has switched to it
    bool is_dropped = false;
    std::optional<Bytes> record;  // the durable one that was last seen

    std::string kind() const { return is_rewrite ? "rewrites" : "copies"; }
  };

  std::map<NodeId, std::map<PartitionId, Copy>> copies_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace kvorum::sim
