#include "node/control/placement/retirement.h"

#include <algorithm>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/features/blocking/request.h"

namespace kvorum::node {

void Retirement::advance(const Keyspace& keyspace, store::Batch& batch) {
  for (const auto id : partitions_of(keyspace)) {
    auto* const partition = deps_.partitions.find(id);
    const auto residence = partition != nullptr ? partition->residence() : Residence::kResident;
    if (residence != Residence::kNone &&
        (residence != Residence::kLeaving || partition->raft().role() == raft::Role::kLeader ||
         (keyspace.id == KeyspaceId() && deps_.port.slots().owns(id)))) {
      retiring_.erase(id);
      continue;
    }
    if (auto& state = retiring_[id]; state.first != residence) {
      state = {residence, deps_.runtime.now().mono};
    }
    // A newer placement than this node knows may have made the replica a voter again.
    const bool is_released = residence == Residence::kNone &&
                             (partition->raft().config().placement <= keyspace.placement.number ||
                              KVORUM_MUTANT(kStaleDeletion));
    if (is_released && release_requests(id) && (!partition->has_writes() || is_overdue(id)) &&
        !partition->is_locked() && !partition->is_fetching() && !deps_.transfers.is_reading(id)) {
      deps_.relayed.before_deletion(*partition);
      deps_.lifecycle.delete_replica(*partition, batch);
      deps_.transfers.close_cursors(id);
      retiring_.erase(id);
    }
  }
  std::erase_if(retiring_, [this](const auto& entry) {
    return deps_.partitions.find(entry.first) == nullptr;
  });
  if (!retiring_.empty()) {
    redirect_blocked();
    reroute_queued();
  }
}

bool Retirement::is_draining(const Partition& partition) const {
  return partition.residence() == Residence::kLeaving &&
         (partition.has_writes() || deps_.relayed.needs(partition)) && !is_overdue(partition.id());
}

void Retirement::redirect_blocked() const {
  const auto is_stranded = [this](const Session& session) {
    const auto* request =
        session.queue.empty() ? nullptr : session.queue.front().as<BlockingRequest>();
    return request != nullptr && retiring_.contains(request->terms().partition);
  };
  for (auto* const session : deps_.sessions.select_with_hosted(is_stranded)) {
    session->queue.front().request->unblock(Error{ErrorCode::kMoved, {}});
  }
}

void Retirement::reroute_queued() const {
  const auto has_queued = [](const Session& session) {
    return session.started < session.queue.size();
  };
  for (auto* const session : deps_.sessions.select(has_queued)) {
    for (auto i = session->started; i < session->queue.size(); ++i) {
      const auto& request = *session->queue[i].request;
      if (std::ranges::any_of(retiring_,
                              [&](const auto& entry) { return request.uses(entry.first); })) {
        deps_.pipeline.reroute(*session, session->queue[i]);
      }
    }
  }
}

bool Retirement::release_requests(PartitionId id) const {
  const auto users = deps_.sessions.select_with_hosted([id](const Session& session) {
    return std::any_of(session.queue.begin(), session.queue.end(),
                       [id](const Pending& pending) { return pending.request->uses(id); });
  });
  if (is_overdue(id)) {
    for (const auto* const session : users) {
      deps_.sessions.cut(*session);
    }
  }
  return users.empty();
}

bool Retirement::is_overdue(PartitionId id) const {
  const auto found = retiring_.find(id);
  return found != retiring_.end() &&
         deps_.runtime.now().mono >=
             found->second.second + 2 * deps_.runtime.options().request_timeout;
}

}  // namespace kvorum::node
