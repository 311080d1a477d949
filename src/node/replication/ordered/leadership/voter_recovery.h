// A node that lost its disk returns as a new incarnation without a vote. It requests the vote in
// group 0, and then the leader of each group makes two configuration changes
// (reconfigurer.h):
//
//   1. The node becomes a learner. The others commit this alone, so they hold everything that the
//      old disk had acknowledged.
//   2. The node becomes a voter, and the configuration names its new incarnation. From then on the
//      old disk never counts.
#pragma once

#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class VoterRecovery {
 public:
  struct Deps {
    Runtime& runtime;
    Membership& membership;
    const Metadata& metadata;
    MetadataGroup& meta;
    Partitions& partitions;
  };

  explicit VoterRecovery(const Deps& deps) : deps_(deps) {}

  // Whether this node lacks its vote in some group.
  bool is_voteless() const;
  // Once a majority of the other voters has been connected for a while.
  void request_vote();

 private:
  Deps deps_;
  bool logged_ = false;
};

}  // namespace kvorum::node
