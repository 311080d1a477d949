#include "raft/read_queue.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "base/prng.h"

namespace kvorum::raft {
namespace {

// An answer to a batch from before a restart must not match a new one, even under an equal seed.
std::uint64_t first_batch_number(std::uint64_t seed, Now now) {
  return Prng(seed ^ static_cast<std::uint64_t>(now.wall.value()) * 0x9e3779b97f4a7c15 ^
              static_cast<std::uint64_t>(now.mono.time_since_epoch().count()))
      .next();
}

}  // namespace

ReadQueue::ReadQueue(const Options& options, Now now)
    : self_(options.self), last_batch_(first_batch_number(options.seed, now)) {}

void ReadQueue::succeed(const ReadReady& read, bool is_only_offered) {
  (is_only_offered && !KVORUM_MUTANT(kReadAwaitsLostOffer) ? held_ : ready_).push_back(read);
}

void ReadQueue::release_through(Index commit) {
  std::erase_if(held_, [&](const ReadReady& read) {
    if (read.index <= commit) {
      ready_.push_back(read);
    }
    return read.index <= commit;
  });
}

std::optional<std::uint64_t> ReadQueue::open_batch(bool accepts_lease, Instant deadline) {
  std::vector<std::uint64_t> tags;
  std::erase_if(waiting_, [&](const Read& read) {
    if (read.accepts_lease == accepts_lease) {
      tags.push_back(read.tag);
    }
    return read.accepts_lease == accepts_lease;
  });
  if (tags.empty()) {
    return std::nullopt;
  }
  batches_.push_back({++last_batch_, deadline, std::move(tags)});
  return last_batch_;
}

std::uint64_t ReadQueue::open_empty_batch(Instant deadline) {
  batches_.push_back({++last_batch_, deadline, {}});
  return last_batch_;
}

// However late it is, an answer is valid for the reads that preceded its question.
bool ReadQueue::on_reply(const Message& reply) {
  for (auto* const batches : {&batches_, &overdue_}) {
    const auto batch = std::ranges::find(*batches, reply.tag, &Batch::number);
    if (batch == batches->end()) {
      continue;
    }
    if (!reply.reject) {
      const bool serves_newest = KVORUM_MUTANT(kAnswerForNewerReads) && !batches_.empty();
      for (const auto tag : serves_newest ? batches_.back().tags : batch->tags) {
        succeed({tag, reply.log_index, reply.by_lease}, reply.offer != Index());
      }
    } else if (batches == &batches_) {
      fail(*batch);
    }
    batches->erase(batch);
    return true;
  }
  return false;
}

void ReadQueue::on_leader_changed() {
  for (const auto& batch : batches_) {
    fail(batch);
  }
  batches_.clear();
  overdue_.clear();
  for (const auto& read : std::exchange(held_, {})) {
    failed_.push_back(read.tag);
  }
}

// The question or its answer may be lost, or the leader may only be far away.
void ReadQueue::expire(Instant now) {
  while (deadline() <= now) {
    fail(batches_.front());
    overdue_.push_back(std::move(batches_.front()));
    batches_.erase(batches_.begin());
    if (overdue_.size() > kMaxOverdueBatches || KVORUM_MUTANT(kLateAnswerDropped)) {
      overdue_.erase(overdue_.begin());
    }
  }
}

void ReadQueue::fail(const Batch& batch) {
  failed_.insert(failed_.end(), batch.tags.begin(), batch.tags.end());
}

void ReadQueue::fail_own(const std::vector<Read>& reads) {
  for (const auto& read : reads) {
    if (read.from == self_) {
      failed_.push_back(read.tag);
    }
  }
}

}  // namespace kvorum::raft
