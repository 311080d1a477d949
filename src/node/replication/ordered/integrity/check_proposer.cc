#include "node/replication/ordered/integrity/check_proposer.h"

#include <algorithm>
#include <vector>

#include "model/entry.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr Duration kMinCheckInterval = 250ms;  // for checks that a replica requests
// Election timeouts between attempts to transfer leadership. An attempt blocks writes for one.
constexpr int kTransferBackoff = 4;

}  // namespace

void CheckProposer::lead(raft::Raft& raft, bool quarantined, Now now) {
  if (raft.role() != raft::Role::kLeader) {
    requested_ = false;
    return;
  }
  if (now.mono >= transfer_at_) {
    transfer_leadership(raft, quarantined, now);
  }
  const auto elapsed = now.mono - proposed_at_;
  const bool due = requested_ ? elapsed >= kMinCheckInterval
                              : elapsed >= kCheckInterval && raft.last_index() != proposed_;
  if (due && disk_.reserve(Entry::kHeadBytes) &&
      raft.propose(EntryType::kEmpty, share(Bytes(kCheckPayload)), NodeId(), now)) {
    proposed_ = raft.last_index();
    proposed_at_ = now.mono;
    requested_ = false;
  }
}

// A quarantined replica may still win an election: its log is sound and may be the only complete
// one. It then passes leadership on, to each of the fittest reachable voters in rotation.
void CheckProposer::transfer_leadership(raft::Raft& raft, bool quarantined, Now now) {
  std::vector<NodeId> candidates;
  for (const auto& peer : raft.progress()) {
    if (peer.voter && peer.trusted && peer.match &&
        peer.last_heard >= now.mono - runtime_.options().election_timeout) {
      candidates.push_back(peer.node);
    }
  }
  if (!candidates.empty()) {
    const auto first = candidates.begin() + transfers_++ % std::ssize(candidates);
    std::rotate(candidates.begin(), first, candidates.end());
    raft.transfer(choose_successor_(partition_, candidates), now);
    transfer_at_ = quarantined ? now.mono + kTransferBackoff * runtime_.options().election_timeout
                               : Instant::max();
  }
}

}  // namespace kvorum::node
