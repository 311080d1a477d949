#include "node/features/eviction/size_confirmation.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "model/cluster/peer_command.h"
#include "node/base/cluster/metadata_change.h"
#include "node/features/eviction/memory_pool.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

SizeConfirmation::SizeConfirmation(const Deps& deps, const MemoryPool& pool)
    : deps_(deps),
      pool_(pool),
      gate_(
          deps.runtime, [this] { return deadline_.is_set(); }, Error{ErrorCode::kOom, {}},
          CommandGate::Arrival::kKept),
      deadline_(deps.runtime.timers()) {}

bool SizeConfirmation::covers(ConnId conn, Instant arrived) const {
  return last_iteration_ == deps_.runtime.iteration() && arrived <= last_.began &&
         last_.conns.contains(conn);
}

void SizeConfirmation::request(ConnId conn) {
  if (!deadline_.is_set()) {
    begin({conn});
  } else if (!running_.conns.contains(conn)) {
    next_.insert(conn);
  }
}

RequestPtr SizeConfirmation::hold(ConnId conn, Args args, Instant arrived,
                                  std::function<Error()> on_timeout) {
  return gate_.hold(args, std::move(on_timeout), [this, conn, arrived] {
    const bool waits = pool_.is_exhausted() && !covers(conn, arrived);
    if (waits) {
      request(conn);
    }
    return waits;
  });
}

void SizeConfirmation::begin(std::set<ConnId> conns) {
  CHECK(!deadline_.is_set() && next_.empty(), "two rounds confirm the size of a pool");
  auto& runtime = deps_.runtime;
  const auto now = runtime.now().mono;
  running_ = {std::move(conns), now};
  deadline_.set(now + timeout());
  std::map<NodeId, std::vector<PartitionId>> remote;  // by leader
  for (const auto& [id, usage] : pool_.by_partition()) {
    if (usage.bytes == 0) {
      continue;
    }
    if (auto* const replica = deps_.partitions.find(id);
        replica != nullptr && MemoryPool::is_measured_locally(*replica)) {
      read_rounds_[id] = replica->read_index().request(ConnId(), now);
    } else if (const auto leader = deps_.groups.leadership(id).leader) {
      remote[leader].push_back(id);
    }
  }
  // A report names no request. It precedes the answer to a later query, because a link keeps the
  // order of short messages.
  for (auto& [leader, ids] : remote) {
    deps_.queries.tell(make_query(runtime.self(), leader, ReportRequest{}, std::move(ids)));
    queries_.push_back(
        deps_.queries.ask(ConnId(), make_query(runtime.self(), leader, HearRequest{})));
  }
  if (is_answered()) {
    runtime.continue_at_once();
  }
}

bool SizeConfirmation::is_answered() const {
  const auto is_applied = [this](const auto& round) {
    auto* const replica = deps_.partitions.find(round.first);
    return replica == nullptr ||
           (replica->read_index().confirmed() >= round.second && !replica->is_locked());
  };
  return std::ranges::all_of(read_rounds_, is_applied) &&
         std::ranges::all_of(queries_, [this](std::uint64_t id) {
           return deps_.queries.is_answered(ConnId(), id);
         });
}

void SizeConfirmation::end() {
  for (const auto id : std::exchange(queries_, {})) {
    deps_.queries.take(ConnId(), id);
  }
  read_rounds_.clear();
  deadline_.cancel();
  last_ = std::exchange(running_, {});
  last_iteration_ = deps_.runtime.iteration();
  gate_.wake_all();
}

void SizeConfirmation::drain() {
  if (!deadline_.is_set()) {
    return;
  }
  if (!pool_.is_exhausted()) {
    running_.conns.clear();
    next_.clear();
    end();
  } else if (deadline_.is_due(deps_.runtime.now().mono) || is_answered()) {
    end();
    if (!next_.empty()) {
      begin(std::exchange(next_, {}));
    }
  }
}

}  // namespace kvorum::node
