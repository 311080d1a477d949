#include "node/ordered/voter_recovery.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "model/command.h"
#include "model/entry.h"
#include "model/meta.h"
#include "node/options.h"
#include "raft/message.h"

namespace kvorum::node {
namespace {

constexpr std::uint32_t kVoterRecoverySince = 2;  // version of the cluster

void move_node(NodeId node, std::vector<NodeId>& from, std::vector<NodeId>& to) {
  std::erase(from, node);
  to.insert(std::lower_bound(to.begin(), to.end(), node), node);
}

}  // namespace

bool VoterRecovery::is_voteless() const {
  return deps_.metadata.registered().contains(deps_.runtime.self()) &&
         deps_.metadata.votes(deps_.runtime.self()) &&
         std::any_of(deps_.partitions.begin(), deps_.partitions.end(),
                     [](const auto& entry) { return !entry.second->raft().votes(); });
}

void VoterRecovery::request_vote() {
  if (const bool voteless = is_voteless(); voteless != std::exchange(logged_, voteless)) {
    deps_.runtime.log(voteless ? LogLevel::kWarn : LogLevel::kInfo,
                      voteless
                          ? "this is not the data directory that voted for this node: it receives "
                            "everything, and gets its vote once most others have met it for a while"
                          : "this node has its vote back");
  }
  auto& meta = deps_.partitions.at(kMetaPartition);
  if (!deps_.version.allows(kVoterRecoverySince) ||
      !deps_.metadata.registered().contains(deps_.runtime.self()) ||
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

void VoterRecovery::reconfigure() {
  if (!deps_.version.allows(kVoterRecoverySince)) {
    return;
  }
  for (auto& [id, partition] : deps_.partitions) {
    const auto& group = partition->raft();
    for (const auto& peer : group.progress()) {
      const auto disk = deps_.metadata.disk_of(peer.node);
      if (!disk || !deps_.metadata.votes(peer.node)) {
        continue;
      }
      auto config = group.config();
      const auto named = config.disk(peer.node);
      const bool votes = (named ? named : deps_.metadata.registered().at(peer.node)) == disk;
      const bool caught_up = deps_.membership.is_up(peer.node) &&
                             deps_.membership.peers().at(peer.node).hello.incarnation == disk &&
                             peer.match >= group.config_index();
      if (peer.voter && !votes) {
        config.disks.erase(peer.node);
        move_node(peer.node, config.voters, config.learners);
      } else if (!peer.voter && caught_up && !KVORUM_MUTANT(kKeepLearner)) {
        config.disks[peer.node] = disk;
        move_node(peer.node, config.learners, config.voters);
      } else {
        continue;
      }
      if (partition->evaluator().is_evaluating() ||
          partition->raft().propose(EntryType::kConfig, share(raft::encode(config)), NodeId(),
                                    partition->group().log_now(deps_.runtime.now()))) {
        break;
      }
    }
  }
}

}  // namespace kvorum::node
