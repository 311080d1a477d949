#include "node/features/admission/worker_list.h"

#include <algorithm>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/report_sender.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

WorkerList::WorkerList(const Deps& deps)
    : deps_(deps), peer_queues_(deps.runtime, deps.cluster.membership, 3 * kInterval) {
  deps.cluster.query_router.add<WorkerReport>(*this);
}

void WorkerList::note_pop(ClientKey worker) {
  if (popped_at_.insert_or_assign(worker, deps_.runtime.now().mono).second) {
    news_.idle[worker] = {};
    has_news_ = true;
    if (popped_at_.size() > kMaxWorkers) {
      forget_idle();
    }
  }
}

bool WorkerList::has_workers(KeyspaceId keyspace) const {
  const auto first = popped_at_.lower_bound({keyspace, 0});
  return first != popped_at_.end() && first->first.first == keyspace;
}

bool WorkerList::stores_queue(const Keyspace& keyspace) const {
  for (const auto id : partitions_of(keyspace)) {
    const auto* const replica = deps_.partitions.find(id);
    if (replica != nullptr && replica->machine().table().may_hold_queue()) {
      return true;
    }
  }
  return false;
}

bool WorkerList::may_hold_queue(const Keyspace& keyspace) const {
  bool is_reported = false;
  if (keyspace.is_placed() &&
      (keyspace.partitions > 1 || deps_.partitions.find(keyspace.first_partition) == nullptr)) {
    peer_queues_.each([&](NodeId, const auto& entry) {
      is_reported = is_reported || entry.report.contains(keyspace.id);
    });
  }
  return is_reported || stores_queue(keyspace);
}

void WorkerList::forget_idle() {
  const auto now = deps_.runtime.now().mono;
  auto lifetime = kLifetime;
  do {
    std::erase_if(popped_at_, [&](const auto& one) { return now - one.second >= lifetime; });
    lifetime /= 2;
  } while (popped_at_.size() > kMaxWorkers);
}

void WorkerList::tick(bool reports_queues) {
  const auto now = deps_.runtime.now().mono;
  auto peers = deps_.cluster.membership.connected_nodes();
  if (now >= due_at_ || peers != informed_) {
    due_at_ = now + kInterval;
    informed_ = std::move(peers);
    own_queues_.clear();  // only now, because a busy queue comes and goes
    forget_idle();
    for (const auto& [worker, popped_at] : popped_at_) {
      news_.idle[worker] = now - popped_at;
    }
    for (const auto& [id, pool] : deps_.maxmemory.pools()) {
      // A mark that is ahead of the usage could otherwise pass back and forth for ever.
      if (pool->is_exhausted() && pool->mark().bytes() > pool->bytes()) {
        news_.marks[id] = std::min(pool->mark().bytes(), pool->total().bytes);
      }
    }
    has_news_ = has_news_ || !news_.idle.empty() || !news_.marks.empty();
  }
  for (const auto& keyspace : deps_.cluster.metadata.keyspaces().keyspaces) {
    if (reports_queues && keyspace.is_placed() && stores_queue(keyspace)) {
      has_news_ = own_queues_.insert(keyspace.id).second || has_news_;
    }
  }
}

void WorkerList::send_news() {
  for (const auto& [id, pool] : deps_.maxmemory.pools()) {
    if (pool->is_exhausted() && pool->mark().take_rise()) {
      news_.marks[id] = pool->mark().bytes();
      has_news_ = true;
    }
  }
  if (std::exchange(has_news_, false)) {
    news_.queues = own_queues_;
    if (deps_.cluster.version.allows(kSharedWorkersSince) && !KVORUM_MUTANT(kWorkersNotShared)) {
      broadcast(deps_.cluster, news_);
    } else {
      informed_.clear();
    }
    news_ = {};
  }
}

void WorkerList::on_message(const Query& query, WorkerReport report) {
  const auto now = deps_.runtime.now().mono;
  for (const auto& [worker, idle] : report.idle) {
    if (idle < kLifetime) {
      auto& popped_at = popped_at_.try_emplace(worker, Instant::min()).first->second;
      popped_at = std::max(popped_at, now - idle);
    }
  }
  if (popped_at_.size() > kMaxWorkers) {
    forget_idle();
  }
  peer_queues_.put(query.from, std::move(report.queues));
  for (const auto& [id, pool] : deps_.maxmemory.pools()) {
    if (const auto mark = report.marks.find(id); mark != report.marks.end()) {
      has_adopted_mark_ = pool->mark().adopt(mark->second) || has_adopted_mark_;
    }
  }
}

}  // namespace kvorum::node
