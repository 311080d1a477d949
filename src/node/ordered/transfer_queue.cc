#include "node/ordered/transfer_queue.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace kvorum::node {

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
  queues_[peer].push_back({std::move(job), opens});
}

void TransferQueue::on_opened(CursorJob opened) {
  auto& queue = queues_[opened.peer];
  const auto first = std::ranges::find_if(queue, &Waiting::opening);
  CHECK(first != queue.end(), "a cursor arrives that was not requested");
  std::get<SnapshotJob>(first->job).cursor = std::move(opened.cursor);
  first->opening = false;
}

// Reports appended entries to the pacer, and closes the cursors of dropped partitions.
void TransferQueue::observe(const store::Batch& batch) {
  std::size_t appended = 0;
  for (const auto& operation : batch.operations) {
    if (const auto* append = std::get_if<store::AppendLog>(&operation)) {
      for (const auto& entry : append->entries) {
        appended += entry.byte_size();
      }
    } else if (const auto* drop = std::get_if<store::DropPartition>(&operation)) {
      for (auto& [peer, queue] : queues_) {
        for (const bool for_repair : {false, true}) {
          queue.push_back({SnapshotJob{drop->partition, {peer, SnapshotJob::kClose}, for_repair}});
        }
      }
    }
  }
  if (appended > 0) {
    runtime_.pacer().on_log_write(appended);
  }
}

Instant TransferQueue::release(NodeId peer, std::deque<Waiting>& queue, Output& out) {
  auto& pacer = runtime_.pacer();
  const auto now = runtime_.now().mono;
  for (; !queue.empty() && !queue.front().opening; queue.pop_front()) {
    auto& job = queue.front().job;
    auto* const snapshot = std::get_if<SnapshotJob>(&job);
    if (snapshot == nullptr || snapshot->request.chunk != SnapshotJob::kClose) {
      if (const auto ready_at = pacer.ready_at(peer); now < ready_at) {
        return ready_at;
      }
      auto& bytes =
          snapshot != nullptr ? snapshot->max_bytes : std::get<LoadJob>(job).request.max_bytes;
      bytes = pacer.chunk_bytes(peer, bytes);
      pacer.on_chunk(peer, bytes, now);
    }
    out.fetches.push_back(std::move(job));
  }
  return Instant::max();
}

}  // namespace kvorum::node
