// Registers this node in group 0, and creates the first keyspaces of a new cluster. Both are
// ordinary writes, retried until they are applied.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "node/base/cluster/bootstrap.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/runtime.h"
#include "raft/raft.h"

namespace kvorum::node {

class Registration {
 public:
  Registration(Runtime& runtime, Membership& membership, const Metadata& metadata,
               MetadataGroup& meta, Bootstrap& bootstrap)
      : runtime_(runtime),
        membership_(membership),
        metadata_(metadata),
        meta_(meta),
        bootstrap_(bootstrap) {
    retry_.set(runtime_.started());
  }

  bool is_due() const { return retry_.is_due(runtime_.now().mono) || forms(); }
  // Schedules the next attempt, and returns whether to propose now. Attempts go on until the
  // node's leaderless replica is registered too.
  bool begin_attempt(bool replica_registered);
  // `add_keys` appends further keys and values, if this node forms the cluster.
  void propose(const std::function<void(std::vector<Bytes>&)>& add_keys);
  void retry_now() { retry_.set(std::min(retry_.at(), runtime_.now().mono)); }

 private:
  KeyspaceTable first_keyspaces() const;
  bool is_registered() const { return metadata_.registered().contains(runtime_.self()); }
  bool forms() const { return !bootstrap_.is_done() && meta_.raft().role() == raft::Role::kLeader; }

  Runtime& runtime_;
  Membership& membership_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  Bootstrap& bootstrap_;
  Timer retry_{runtime_.timers()};
};

}  // namespace kvorum::node
