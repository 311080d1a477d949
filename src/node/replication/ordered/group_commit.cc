#include "node/replication/ordered/group_commit.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {
namespace {

// Two groups of clients that take turns cost twice the syncs and messages of one. So when a round
// is done and others have gathered meanwhile, the next one waits for the clients that were just
// answered, for this part of the time that the last one took. A single client never waits.
constexpr int kGatherPart = 4;
constexpr Duration kGatherMost = 1ms;
// A partition that has stalled, or runs a long command, delays the others by at most so many of
// their own runs.
constexpr int kAwaitedRuns = 2;

}  // namespace

void GroupCommit::on_started(Instant now, bool is_awaited) {
  if (now != started_) {
    started_ = now;
    unfinished_ = 0;
  }
  unfinished_ += is_awaited ? 1 : 0;
  submitted_at_start_ = submitted_;
  expected_ = 0;
}

void GroupCommit::on_finished(std::optional<Instant> started, std::uint64_t commands, Duration took,
                              Instant now) {
  unfinished_ -= started == started_ ? 1 : 0;
  expected_ = std::max(expected_, submitted_) + commands;
  if (unfinished_ == 0 && submitted_ == submitted_at_start_) {
    expected_ = 0;
  }
  expected_until_ = now + std::min(took / kGatherPart, kGatherMost);
  if (const auto follow_up = std::exchange(last_follow_up_, std::nullopt)) {
    clients_return_ = submitted_ > *follow_up;
  }
}

void GroupCommit::on_follow_up() {
  last_follow_up_ = submitted_;
  if (clients_return_) {
    expected_ = std::max(expected_, submitted_ + 1);
  }
}

Instant GroupCommit::next_start(Instant now, Duration usual) const {
  if (now == started_) {
    return Instant::min();
  }
  if (unfinished_ > 0) {
    return started_ + kAwaitedRuns * usual;
  }
  return submitted_ < expected_ ? expected_until_ : Instant::min();
}

}  // namespace kvorum::node
