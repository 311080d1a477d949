#include "node/replication/ordered/checkpoint/transfer_queue.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace kvorum::node {
namespace {

// Of one peer. The link's backlog shows only once they have ended.
constexpr std::size_t kMaxReadsInProgress = 4;

PartitionId transferred_partition(const DiskJob& job) {
  const auto* const snapshot = std::get_if<SnapshotJob>(&job);
  return snapshot != nullptr ? snapshot->partition : std::get<LoadJob>(job).partition;
}

std::size_t total_bytes(const std::vector<Entry>& entries) {
  std::size_t bytes = 0;
  for (const auto& entry : entries) {
    bytes += entry.byte_size();
  }
  return bytes;
}

}  // namespace

void TransferQueue::drain(const store::Batch& batch, Output& out) {
  for (auto& job : out.transfers) {
    add(std::move(job), out);
  }
  out.transfers.clear();
  observe(batch);
  auto next = Instant::max();
  for (auto& [peer, queue] : queues_) {
    next = std::min(next, release(peer, queue, out));
  }
  timer_.set(next);
}

void TransferQueue::add(DiskJob job, Output& out) {
  const auto* const snapshot = std::get_if<SnapshotJob>(&job);
  const auto peer = snapshot != nullptr ? snapshot->request.to : std::get<LoadJob>(job).request.to;
  const bool opens = snapshot != nullptr && snapshot->request.chunk == 0;
  if (opens) {
    out.disk.emplace_back(CursorJob{.partition = snapshot->partition, .peer = peer});
  }
  queues_[peer].jobs.push_back({std::move(job), opens});
}

void TransferQueue::on_opened(CursorJob opened) {
  auto& queue = queues_[opened.peer].jobs;
  const auto first = std::ranges::find_if(queue, &Waiting::opening);
  CHECK(first != queue.end(), "a cursor arrives that was not requested");
  auto& job = std::get<SnapshotJob>(first->job);
  job.cursor = std::move(opened.cursor);
  job.check = std::move(opened.check);
  first->opening = false;
}

void TransferQueue::on_read(const raft::Loaded& loaded) {
  on_read(loaded.to, total_bytes(loaded.entries));
}

void TransferQueue::on_read(NodeId peer, std::size_t bytes) {
  auto& grants = queues_[peer].grants;
  CHECK(!grants.empty(), "a read ends that was not released");
  const auto granted = grants.front().second;
  grants.pop_front();
  if (bytes >= granted + Pacer::kSmallChunkBytes) {
    runtime_.pacer().on_chunk(peer, bytes - granted, runtime_.now().mono);
  }
}

// Reports appended entries to the pacer, and closes the cursors of dropped partitions.
void TransferQueue::observe(const store::Batch& batch) {
  std::size_t appended = 0;
  for (const auto& operation : batch.operations) {
    if (const auto* append = std::get_if<store::AppendLog>(&operation)) {
      appended += total_bytes(append->entries);
    } else if (const auto* drop = std::get_if<store::DropPartition>(&operation)) {
      close_cursors(drop->partition);
    }
  }
  if (appended > 0) {
    runtime_.pacer().on_log_write(appended);
  }
}

Instant TransferQueue::release(NodeId peer, Queue& queue, Output& out) {
  auto& pacer = runtime_.pacer();
  const auto now = runtime_.now().mono;
  for (auto& jobs = queue.jobs; !jobs.empty() && !jobs.front().opening; jobs.pop_front()) {
    auto& job = jobs.front().job;
    auto* const snapshot = std::get_if<SnapshotJob>(&job);
    if (snapshot == nullptr || snapshot->request.chunk != SnapshotJob::kClose) {
      const auto link = runtime_.windows().link_state(peer);
      auto& behind = jobs.front().behind;
      behind = behind.value_or(link.bulk_queued);
      if (queue.grants.size() >= kMaxReadsInProgress || link.bulk_sent < *behind) {
        break;  // progress of either starts an iteration
      }
      if (const auto ready_at = pacer.ready_at(peer); now < ready_at) {
        return ready_at;
      }
      auto& bytes =
          snapshot != nullptr ? snapshot->max_bytes : std::get<LoadJob>(job).request.max_bytes;
      bytes = pacer.chunk_bytes(peer, std::min(bytes, kTransferChunkBytes));
      queue.grants.emplace_back(transferred_partition(job), bytes);
      pacer.on_chunk(peer, bytes, now);
    }
    out.fetches.push_back(std::move(job));
  }
  return Instant::max();
}

bool TransferQueue::is_reading(PartitionId id) const {
  const auto waits = [id](const Waiting& one) { return transferred_partition(one.job) == id; };
  const auto runs = [id](const auto& grant) { return grant.first == id; };
  return std::ranges::any_of(queues_, [&](const auto& entry) {
    return std::ranges::any_of(entry.second.jobs, waits) ||
           std::ranges::any_of(entry.second.grants, runs);
  });
}

void TransferQueue::close_cursors(PartitionId id) {
  for (auto& [peer, queue] : queues_) {
    for (const bool for_repair : {false, true}) {
      queue.jobs.push_back({SnapshotJob{id, {peer, SnapshotJob::kClose}, for_repair}});
    }
  }
}

}  // namespace kvorum::node
