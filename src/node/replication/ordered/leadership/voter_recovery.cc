#include "node/replication/ordered/leadership/voter_recovery.h"

#include <algorithm>
#include <utility>

#include "model/cluster/meta.h"
#include "model/command.h"
#include "node/base/options.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

bool VoterRecovery::is_voteless() const {
  const auto self = deps_.runtime.self();
  const auto first = deps_.metadata.registered().find(self);
  return first != deps_.metadata.registered().end() &&
         (first->second != deps_.runtime.options().incarnation ||
          deps_.metadata.has_changed_disk(self)) &&
         deps_.partitions.any([&](const Partition& one) {
           return one.is_resident() && !one.raft().votes() &&
                  (deps_.metadata.votes(self) || deps_.metadata.is_placed(one.id()));
         });
}

void VoterRecovery::request_vote() {
  if (const bool voteless = is_voteless(); voteless != std::exchange(logged_, voteless)) {
    deps_.runtime.log(voteless ? LogLevel::kWarn : LogLevel::kInfo,
                      voteless ? "this node's data directory is not the one that it voted with: "
                                 "the node receives all data as a learner, and votes again once it "
                                 "has been in contact with most other nodes for a while"
                               : "this node is a voter again");
  }
  auto& meta = deps_.partitions.group0();
  if (!deps_.metadata.registered().contains(deps_.runtime.self()) ||
      deps_.metadata.disk_of(deps_.runtime.self()) == deps_.runtime.options().incarnation ||
      !meta.raft().leader() || deps_.meta.has_proposals()) {
    return;
  }
  // Whoever is in touch with the other directory refuses this one.
  const auto met = std::count_if(
      deps_.metadata.voters().begin(), deps_.metadata.voters().end(), [this](NodeId node) {
        return node != deps_.runtime.self() && deps_.membership.is_up(node) &&
               deps_.membership.peers().at(node).up_since +
                       deps_.runtime.options().vote_again_after <=
                   deps_.runtime.now().mono;
      });
  const auto others =
      deps_.metadata.voters().size() - (deps_.metadata.votes(deps_.runtime.self()) ? 1 : 0);
  if (2 * static_cast<std::size_t>(met) > others) {
    const auto key = disk_row_key(deps_.runtime.self());
    const auto value = encode(deps_.runtime.options().incarnation);
    Command command;
    command.op = Op::kSet;
    command.args = {key, value};
    meta.outbox().push(command, ConnId());
  }
}

}  // namespace kvorum::node
