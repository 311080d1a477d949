// The primary: the node that Sentinel clients are sent to. It is stored in group 0, so that all
// nodes name the same one. It has no other privilege, and consistency does not depend on it.
#pragma once

#include <cstdint>
#include <optional>

#include "node/cluster/membership.h"
#include "node/cluster/metadata_group.h"
#include "node/failover/monitor.h"
#include "node/runtime.h"

namespace kvorum::node {

class Primary {
 public:
  static constexpr ByteView kKey = "primary";  // in group 0: "<epoch> <node>"

  Primary(Runtime& runtime, const Membership& membership, MetadataGroup& meta, NodeMonitor& monitor)
      : runtime_(runtime), membership_(membership), meta_(meta), monitor_(monitor) {}

  NodeId node() const { return node_; }  // 0: none yet
  std::uint64_t epoch() const { return epoch_; }
  // An unavailable primary stays usable while no other node is ready: with full disks, for
  // example, clients can still read and delete.
  bool is_usable() const;
  // Whether it and a majority have replied to that probe.
  bool is_confirmed(std::uint64_t round) const;
  // The best ready node other than `excluded`, or 0.
  NodeId alternative_to(NodeId excluded) const;

  // Reads group 0. `preferred` leads the keyspace `main`, so it need not forward writes.
  void refresh(NodeId preferred);
  // On the leader of group 0: replaces a primary that is not usable.
  void supervise();
  Result<void> fail_over();

 private:
  struct Suspicion {
    Instant since;
    std::uint64_t round = 0;
  };

  Runtime& runtime_;
  const Membership& membership_;
  MetadataGroup& meta_;
  NodeMonitor& monitor_;
  Bytes record_;
  NodeId node_;
  std::uint64_t epoch_ = 0;
  NodeId preferred_;
  std::optional<Suspicion> suspicion_;
};

}  // namespace kvorum::node
