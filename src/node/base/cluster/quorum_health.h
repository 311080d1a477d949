// Explains to clients and operators why the cluster has no leader.
#pragma once

#include <string>
#include <vector>

#include "node/base/cluster/bootstrap.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/peer_health.h"
#include "node/base/runtime.h"

namespace kvorum::node {

class QuorumHealth {
 public:
  QuorumHealth(Runtime& runtime, Membership& membership, const Metadata& metadata,
               MetadataGroup& meta, Bootstrap& bootstrap, const PeerHealth& peers)
      : runtime_(runtime),
        membership_(membership),
        metadata_(metadata),
        meta_(meta),
        bootstrap_(bootstrap),
        peers_(peers) {}

  // The voters of group 0 that are up but have no vote, because their disks were empty.
  std::vector<NodeId> voteless() const;
  // Whether one of those may vote again, although this node's log does not say so yet.
  bool may_have_regained_vote(NodeId node) const;
  // Those of the nodes that do not answer, and those that answer but store nothing.
  std::vector<NodeId> silent(std::vector<NodeId> nodes) const;
  std::vector<NodeId> stalled(std::vector<NodeId> nodes) const;
  // Why no leader can be elected; empty if one can.
  std::string diagnosis() const;
  Error no_leader() const;
  Error not_formed() const;
  void log_changes();

 private:
  Runtime& runtime_;
  Membership& membership_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  Bootstrap& bootstrap_;
  const PeerHealth& peers_;
  std::string logged_;
};

}  // namespace kvorum::node
