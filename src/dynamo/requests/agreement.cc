// The further rounds by which a quorum agrees on whether a key has expired (deadlines.h).
#include <algorithm>
#include <memory>
#include <utility>

#include "base/mutant.h"
#include "dynamo/requests/reads.h"

namespace kvorum::dynamo {
namespace {

// The pause before the third round of a read. It doubles with each further one.
constexpr Duration kFirstRoundPause = 20ms;
constexpr int kMaxPauseDoublings = 6;

// Smaller quorums need not intersect. A single replica has only one clock.
bool is_majority(std::size_t r, std::size_t replicas) { return r > 1 && 2 * r > replicas; }

}  // namespace

// A session's token can be ahead of every clock. Replicas would not reach such a time soon.
Deadlines Partition::deadlines_around(HybridTime after) const {
  const WallMs now = self->now.wall;
  return Deadlines(std::clamp(after.wall(), now, now + self->options.max_clock_skew_ms));
}

bool Reads::needs_agreement(const Partition& partition, const ReadRequest& request) const {
  return !KVORUM_MUTANT(kExpireAlone) &&
         !partition.owners.every_quorum([&](const Owners::Set& set) {
           return !is_majority(needed(request, set), set.size());
         });
}

// False if the read has to wait. It may then have been replaced by its next round.
bool Reads::agree(const Partition& partition, std::uint64_t id, Read& read) {
  if (!needs_agreement(partition, read.request)) {
    return true;
  }
  Deadlines deadlines = partition.deadlines_around(read.request.after);
  if (partition.merges()) {
    partition.add_merged_deadlines(read.request.key, deadlines);
  } else {
    deadlines.add(read.merged ? *read.merged : read.ours);
  }
  if (read.write && read.write->unconfirmed) {
    deadlines.add(*read.write->unconfirmed);
  }
  const auto is_agreed = [&](const Owners::Set& set) {
    const auto r = needed(read.request, set);
    const auto agreeing = std::ranges::count_if(read.answers, [&](const Answer& answer) {
      return has_node(set, answer.node) && deadlines.agree_with(answer.time);
    });
    return !is_majority(r, set.size()) || std::cmp_greater_equal(agreeing, r);
  };
  if (!deadlines.empty() && !partition.owners.every_quorum(is_agreed)) {
    plan_next_round(id, read);
    return false;
  }
  read.decided_at = std::max(self_.now.wall, read.request.after.wall());
  if (read.write) {
    read.write->confirmed = deadlines.passed();
  }
  return true;
}

// A round carries this node's time to the replicas, so the second one usually succeeds. It reads
// the records again, because the key may have been renewed just before its deadline.
void Reads::plan_next_round(std::uint64_t id, Read& read) {
  if (std::exchange(read.is_disputed, true)) {
    return;
  }
  if (++read.disputes == 1) {
    return restart(id);
  }
  const int doublings = std::min(read.disputes - 2, kMaxPauseDoublings);
  self_.timers.hedge(id, kFirstRoundPause * (1 << doublings));
}

bool Reads::light_agrees(const Partition& partition, const Row& row, const TimeRange& other) const {
  Deadlines deadlines(self_.now.wall);
  deadlines.add(row);
  return deadlines.empty() || KVORUM_MUTANT(kExpireAlone) ||
         (deadlines.agree_with(other) && deadlines.agree_with(self_.clock.range())) ||
         !is_majority(2, partition.config.replicas.size());
}

// A write can wait between its read and its execution, and a deadline can pass meanwhile.
void Writes::note_unconfirmed(const Partition& partition, Write& write) {
  Deadlines deadlines = partition.deadlines_around(write.request.after);
  partition.add_merged_deadlines(write.request.key, deadlines);
  if (deadlines.passed() > write.confirmed) {
    write.unconfirmed = deadlines.passed();
  }
}

// Only the reply waits, so that later writes of the pipeline keep their order.
void Writes::confirm(Write& write) {
  const WriteRequest& request = write.request;
  ReadRequest read{0, request.partition, request.key, request.r, std::nullopt, request.share};
  read.after = request.after;
  reads_.read_for(std::make_unique<Write>(std::move(write)), read);
}

void Writes::end_confirmation(Write& write, std::optional<Error> failure) {
  if (failure) {
    Result& result = write.result;
    const bool has_written = result.ended == Ended::kDone;
    result.ended = has_written ? Ended::kUnknown : Ended::kRefused;
    result.code = has_written ? ErrorCode::kUnknown : failure->code;
    result.why = std::move(failure->detail);
  }
  report(write);
}

}  // namespace kvorum::dynamo
