// The cluster version: the newest format that all nodes can read (node/base/version.h).
#pragma once

#include <cstdint>
#include <string>

#include "model/cluster/forward.h"
#include "node/base/cluster/bootstrap.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/runtime.h"
#include "node/base/version.h"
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
  // A directory below kOldestVersion is raised to it with the first write.
  Result<void> open(const store::Store& store);

  std::uint32_t current() const { return current_; }
  // Whether this node may log, send or store what the feature needs.
  bool allows(FeatureVersion feature) const { return feature.number() <= current_; }
  // Whether the cluster could have a newer version that this node has not learned yet.
  bool may_be_outdated() const;
  // Why the peer's version rules out a link; empty if it does not.
  std::string objection(const PeerHello& peer) const;

  // The leader of group 0 proposes a newer version once all nodes are up and can read it.
  void raise();
  // Adopts the version that group 0 has applied.
  void refresh();
  // Adds the version marker to the first batch that needs it.
  void persist(store::Batch& batch);

 private:
  // The newest version that the cluster could have now.
  std::uint32_t newest_possible() const;
  void propose(std::uint32_t version);
  // Group 0 has committed this version, though this node may not have applied that entry yet.
  void adopt(std::uint32_t version);

  Runtime& runtime_;
  Membership& membership_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  Bootstrap& bootstrap_;
  std::uint32_t current_ = kOldestVersion;
  // In group 0; 0: none. It is below current_ in the data of an older release, and if a recovery
  // lost the entry that raised it.
  std::uint32_t stored_ = 0;
  bool dirty_ = false;
};

}  // namespace kvorum::node
