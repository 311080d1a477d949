#include "node/base/resources/disk_queue.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kWriteJobBytes = 512;  // the job, and the messages that wait for it
constexpr Duration kLongestDiskTick = 500ms;

}  // namespace

void DiskQueue::on_submitted(std::uint64_t ticket, const store::Batch& batch) {
  auto bytes = kWriteJobBytes;
  for (const auto& operation : batch.operations) {
    if (const auto* append = std::get_if<store::AppendLog>(&operation)) {
      for (const auto& entry : append->entries) {
        bytes += entry.byte_size();
      }
    }
  }
  writes_.push_back({ticket, bytes, watched_});
  bytes_ += bytes;
  synced_at_ = batch.sync ? watched_ : synced_at_;
}

void DiskQueue::on_written(std::uint64_t ticket) {
  for (; !writes_.empty() && writes_.front().ticket <= ticket; writes_.pop_front()) {
    bytes_ -= writes_.front().bytes;
  }
}

void DiskQueue::tick(Instant now) {
  watched_ += std::min(now - std::exchange(ticked_at_, now), kLongestDiskTick);
  const auto wait = std::min(oldest_wait(), watched_ - full_at_);
  is_stalled_ =
      wait >= (is_stalled_ ? kOverdueAfter : kStalledAfter) && !KVORUM_MUTANT(kStallUnnoticed);
}

}  // namespace kvorum::node
