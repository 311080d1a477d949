// The cluster version: the newest format that all nodes can read (cluster/version.h).
#pragma once

#include <cstdint>
#include <string>

#include "model/forward.h"
#include "node/cluster/bootstrap.h"
#include "node/cluster/membership.h"
#include "node/cluster/metadata.h"
#include "node/cluster/metadata_group.h"
#include "node/runtime.h"
#include "node/version.h"
#include "store/store.h"

namespace kvorum::node {

class VersionGate {
 public:
  VersionGate(Runtime& runtime, Membership& membership, const Metadata& metadata,
              MetadataGroup& meta, Bootstrap& bootstrap)
      : runtime_(runtime),
        membership_(membership),
        metadata_(metadata),
        meta_(meta),
        bootstrap_(bootstrap) {}
  Result<void> open(const store::Store& store);

  std::uint32_t current() const { return current_; }
  // Whether this node may log, send or store what that version introduced.
  bool allows(std::uint32_t version) const { return version <= current_; }
  // Whether the cluster could have a newer version that this node has not learned yet.
  bool may_be_outdated() const;
  // Why the peer's version rules out a link; empty if it does not.
  std::string objection(const PeerHello& peer) const;

  // The leader of group 0 proposes a newer version once all nodes are up and can read it.
  void raise();
  // The newest version that the cluster could have now if these nodes were removed.
  std::uint32_t possible_without(const std::vector<NodeId>& nodes) const;
  // `owner` is the connection that waits for the result, or none.
  void propose(std::uint32_t version, ConnId owner);
  // Adopts the version that group 0 has applied.
  void refresh();
  // Adds the version marker to the first batch that needs it.
  void persist(store::Batch& batch);

 private:
  // Group 0 has committed this version, though this node may not have applied that entry yet.
  void adopt(std::uint32_t version);

  Runtime& runtime_;
  Membership& membership_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  Bootstrap& bootstrap_;
  std::uint32_t current_ = kFirstVersion;
  // In group 0. It stays below current_ if a recovery lost the entry that raised it.
  std::uint32_t stored_ = kFirstVersion;
  bool dirty_ = false;
};

}  // namespace kvorum::node
