#include "dynamo/records/plain_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "dynamo/convergence/history.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {
namespace {

// A write without a context supersedes all values, so it needs none of them.
const Row* find_for_write(const Table& table, const WriteRequest& request) {
  return request.seen ? table.find(request.key) : table.find_versions(request.key);
}

}  // namespace

// Whether a sibling that the write has not seen is not here: it stays beside it, or loses to it and
// is noted.
bool PlainRecords::lacks_values(Partition& partition, const WriteRequest& request) {
  if (!request.seen || !partition.table.is_cold(request.key)) {
    return false;
  }
  const auto& siblings = partition.table.find(request.key)->siblings;
  const bool lacks = std::any_of(siblings.begin(), siblings.end(), [&](const Sibling& sibling) {
    return sibling.cold && !request.seen->covers(sibling.dot);
  });
  return lacks && partition.fetches.add_if_cold(request.key);
}

std::optional<Error> PlainRecords::write(Partition& partition, const WriteRequest& request,
                                         Result& result, Bytes&) {
  auto why = apply(partition, request, find_for_write(partition.table, request), result);
  if (why) {
    result.row = {};
    self_.say(fmt::format("a write was refused: {}", why->detail));
  }
  return why;
}

bool PlainRecords::try_write(Partition& partition, const WriteRequest& request, Result& result,
                             Bytes&) {
  const Row* held = find_for_write(partition.table, request);
  if (held != nullptr) {
    self_.clock.note(*held);
  }
  return self_.clock.can_stamp() && !apply(partition, request, held, result);
}

// Leaves the new record in the result.
std::optional<Error> PlainRecords::apply(Partition& partition, const WriteRequest& request,
                                         const Row* held, Result& result) {
  Row& row = result.row;
  if (held != nullptr) {
    row = *held;
  } else {
    row = {};
  }
  Context sent = request.seen ? *request.seen : Context();
  if (partition.config.causal && request.seen) {
    partition.cover.leave_own(sent, row);
  }
  const Context& seen = request.seen ? sent : row.context;
  if (std::max(seen.of(self_.id), row.context.of(self_.id)) > self_.clock.counter()) {
    return Error{ErrorCode::kGeneric,
                 "the context refers to writes of this node that do not exist"};
  }
  const auto stay = std::count_if(row.siblings.begin(), row.siblings.end(),
                                  [&](const Sibling& s) { return !seen.covers(s.dot); });
  if (partition.config.conflict == Conflict::kSiblings &&
      static_cast<std::size_t>(stay) >= self_.options.sibling_cap) {
    return Error{ErrorCode::kSiblings,
                 fmt::format("the key has {} siblings that the write has not seen", stay)};
  }
  result.existed = std::any_of(row.siblings.begin(), row.siblings.end(),
                               [&](const Sibling& s) { return !s.gone(self_.now.wall); });
  if (request.seen) {
    partition.actors.note(*request.seen);
  }
  Sibling fresh;
  self_.clock.stamp(fresh, row, request.after);
  fresh.deleted = request.deleted;
  fresh.deadline = request.deadline;
  if (request.ttl_ms) {
    fresh.deadline = self_.now.wall + *request.ttl_ms;
  }
  if (stay == 0 && !row.siblings.empty() && !KVORUM_MUTANT(kKeepSeen)) {
    fresh.value = std::move(row.siblings.front().value);  // reuses a superseded value's memory
  }
  fresh.value = request.value;
  fresh.tag = request.tag;
  result.dot = fresh.dot;
  partition.on_write(fresh.dot);
  put(row, std::move(fresh), seen);
  if (partition.config.causal && request.since && !KVORUM_MUTANT(kForgetCauses)) {
    row.context.merge(*request.since);
    remove_history(row.context);
    partition.actors.note(row.context);
  }
  std::vector<Sibling> losers;
  settle(row, partition.config.conflict, losers);
  partition.note_losers(request.key, row, losers);
  partition.store(request.key, row);
  return std::nullopt;
}

PlainRecords::Absorbed PlainRecords::absorb(Partition& partition, ByteView key, Row& from) {
  const Row* held = partition.table.find_versions(key);
  const bool undelete = KVORUM_MUTANT(kUndelete) && held != nullptr && is_gone(*held);
  const Row none;
  const Row& ours = held != nullptr && !undelete ? *held : none;
  const bool tells_of_drop = from.siblings.empty();
  bool dead = false;
  const auto is_old = [&](const Sibling& sibling) {
    const bool old = !KVORUM_MUTANT(kIgnoreCut) && partition.stable.cut().covers(sibling.dot) &&
                     !ours.context.covers(sibling.dot);
    self_.stats.old_news += old ? 1 : 0;
    dead = dead || (old && !sibling.deleted);
    return old;
  };
  auto& siblings = from.siblings;
  siblings.erase(std::remove_if(siblings.begin(), siblings.end(), is_old), siblings.end());
  partition.actors.note(from.context);
  if (KVORUM_MUTANT(kCoverByRow)) {
    partition.cover.add(from.context);
  }
  if (held == nullptr && siblings.empty() && partition.stable.cut().covers(from.context)) {
    // All of it was dropped here, so its sender may drop it too.
    return {false, tells_of_drop ? std::nullopt : std::optional(from), false};
  }
  const bool whole = supersedes(from, ours);
  if (!whole) {
    merged_ = ours.cold() ? *partition.table.find(key) : ours;
  }
  Row& row = whole ? from : merged_;
  if (!whole && !merge(row, from)) {
    return {};
  }
  if (row.cold()) {
    partition.fetches.add_if_cold(key);
    return {false, std::nullopt, true};
  }
  if (tells_of_drop && row.siblings.empty() && held != nullptr && is_gone(*held)) {
    const bool passed = partition.stable.cut().covers(row.context);
    if (passed) {
      partition.drop(key);
    }
    return {passed, std::nullopt, false};
  }
  std::vector<Sibling> losers;
  if (KVORUM_MUTANT(kTieStays) && held != nullptr && row.siblings.size() == 2 &&
      partition.config.conflict == Conflict::kLww &&
      row.siblings[0].stamp.wall() == row.siblings[1].stamp.wall()) {
    row.siblings = held->siblings;
  }
  if (KVORUM_MUTANT(kFirstStays) && held != nullptr && row.siblings.size() > 1 &&
      partition.config.conflict == Conflict::kLww) {
    row.siblings = held->siblings;
  }
  settle(row, partition.config.conflict, losers);
  partition.note_losers(key, row, losers);
  for (const Sibling& sibling : siblings) {
    self_.clock.note(sibling.stamp);
  }
  partition.store(key, row);
  return {true, dead ? std::optional(row) : std::nullopt, false};
}

RecordKind::Taken PlainRecords::take(Partition& partition, ByteView key, ByteView bytes) {
  Row theirs;
  Reader reader(bytes);
  if (!bytes.empty() && (!decode(reader, theirs) || !reader.done())) {
    return {};
  }
  const auto their_print = fingerprint(key, theirs);
  auto absorbed = absorb(partition, key, theirs);
  trim(theirs);
  if (absorbed.cold) {
    return {std::nullopt, true};
  }
  auto& answer = absorbed.answer;
  const Row* ours = partition.table.find_versions(key);
  if (!answer && ours != nullptr && fingerprint(key, *ours) != their_print) {
    if (partition.fetches.add_if_cold(key)) {
      return {std::nullopt, true};
    }
    return {Bytes(whole(partition, key))};
  }
  if (!answer) {
    return {};
  }
  Taken taken;
  encode(*answer, taken.answer.emplace());
  return taken;
}

bool PlainRecords::join(Row& into, const Row& from) const {
  merge(into, from);
  return true;
}

ByteView PlainRecords::whole(const Partition& partition, ByteView key) {
  return partition.table.packed(key);
}

RecordKind::Upkeep PlainRecords::examine(Partition& partition, ByteView, const Row& row) {
  if (!is_gone(row)) {
    const auto expires = [](const Sibling& sibling) { return sibling.deadline.has_value(); };
    return std::ranges::any_of(row.siblings, expires) ? Upkeep::kLater : Upkeep::kNone;
  }
  const CutTracker& stable = partition.stable;
  const auto is_passed = [&stable](const Sibling& one) { return stable.limit().covers(one.dot); };
  if (KVORUM_MUTANT(kDropEarly) ||
      (std::ranges::all_of(row.siblings, is_passed) && stable.cut().covers(row.context))) {
    return Upkeep::kDrop;
  }
  if (partition.config.placement != 0) {
    partition.actors.note(row.context);  // some may have left since
  }
  return Upkeep::kLater;
}

bool PlainRecords::is_gone(const Row& row) const {
  return std::all_of(row.siblings.begin(), row.siblings.end(), [&](const Sibling& sibling) {
    return sibling.deleted || (self_.clock_source == ClockSource::kLeader &&
                               sibling.gone(self_.clock.reached_by_all()));
  });
}

void PlainRecords::end_turn() { trim(merged_); }

}  // namespace kvorum::dynamo
