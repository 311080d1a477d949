#include "dynamo/convergence/rounds.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "dynamo/records/each_row.h"

namespace kvorum::dynamo {

namespace {

constexpr std::size_t kSums = 4096;  // in one message
constexpr auto kBurst = 10ms;        // of its budget that a round may be ahead
constexpr int kMaxFailures = 5;      // doublings of the wait
// A round keeps as many steps in flight as its peer answers in a round trip plus this time.
constexpr Duration kStepQueueTime = 100ms;
// It has at most two, and one more for each such part of the round trip.
constexpr Duration kTimePerStep = 8ms;
constexpr std::size_t kMaxBytesInFlight = std::size_t{4} << 20;

Range part_of(Range range, int part) {
  return {static_cast<std::uint8_t>(range.level + 1),
          range.number * Table::kFanOut + static_cast<std::uint32_t>(part)};
}

// Sorts by hash. Keys of one hash count as one.
std::vector<KeyPrint> combine(std::vector<KeyPrint> prints) {
  if (!std::ranges::is_sorted(prints)) {
    std::ranges::sort(prints);
  }
  std::size_t count = 0;
  for (const KeyPrint print : prints) {
    if (count > 0 && prints[count - 1].hash == print.hash) {
      prints[count - 1].fingerprint += print.fingerprint;
    } else {
      prints[count++] = print;
    }
  }
  prints.resize(count);
  return prints;
}

}  // namespace

void Rounds::schedule(Partition& partition, NodeId peer, Duration wait) {
  Instant& at = partition.pairs.at(peer).next_at;
  starts_.erase({at, partition.config.id, peer});
  const auto quarter = static_cast<std::uint64_t>(wait.count() / 4 + 1);
  at = self_.now.mono + wait - wait / 8 + Duration(self_.prng.below(quarter));
  starts_.emplace(at, partition.config.id, peer);
  next_at_ = std::min(next_at_, at);
}

void Rounds::pair_up(Partition& partition) {
  auto before = std::exchange(partition.pairs, {});
  for (const NodeId node : partition.owners.all()) {
    if (partition.mine && node != self_.id.node) {
      const Pair& pair = partition.pairs[node] = before[node];
      if (pair.next_at == Instant() || partition.is_round_urgent(node, pair)) {
        schedule(partition, node, Duration());
      }
    }
  }
  if (!partition.mine) {  // what they have found is gone
    std::erase_if(rounds_,
                  [&](const auto& item) { return item.second.partition == partition.config.id; });
    next_at_ = self_.now.mono;
  }
}

// A new replica pulls its first copy, from one node at a time, so that no row is sent twice.
bool Rounds::may_begin(const Partition& partition, NodeId peer) const {
  const auto& readable = partition.owners.readable();
  return has_node(readable, peer) && (has_node(readable, self_.id.node) ||
                                      std::ranges::none_of(partition.pairs, [](const auto& item) {
                                        return item.second.active;
                                      }));
}

Rounds::Round* Rounds::find(const Message& answer) {
  const auto at = std::ranges::find_if(rounds_, [&](const auto& item) {
    return item.second.peer == answer.from && item.second.steps.contains(answer.id);
  });
  return at != rounds_.end() ? &at->second : nullptr;
}

void Rounds::run() {
  std::vector<std::uint64_t> ids;
  for (const auto& [id, round] : rounds_) {
    ids.push_back(id);
  }
  for (const std::uint64_t id : ids) {
    Round& round = rounds_.at(id);
    if (round.deadline <= self_.now.mono) {
      end(id, false);
    } else if (round.throttled) {
      advance(round);
    }
  }
  if (next_at_ <= self_.now.mono) {
    begin_due();
  }
}

// The pair that has waited longest goes first. When a round ends, this runs again.
void Rounds::begin_due() {
  next_at_ = Instant::max();
  auto start = starts_.begin();
  while (start != starts_.end() && rounds_.size() < kRounds) {
    const auto [at, id, peer] = *start;
    ++self_.stats.visits;
    Partition* partition = partitions_.find(id);
    const Pair* pair = partition != nullptr && partition->pairs.contains(peer)
                           ? &partition->pairs.at(peer)
                           : nullptr;
    if (pair == nullptr || pair->next_at != at || pair->active || !self_.peers.is_up(peer)) {
      start = starts_.erase(start);  // end() and Core::peer() schedule the pair again
    } else if (at > self_.now.mono) {
      next_at_ = at;
      return;
    } else if (may_begin(*partition, peer)) {
      start = starts_.erase(start);
      begin(*partition, peer);
    } else {
      ++start;
    }
  }
}

void Rounds::begin(Partition& partition, NodeId peer) {
  partition.pairs.at(peer).active = true;
  partition.stable.store_known();
  const std::uint64_t id = self_.timers.new_id();
  Round& round = rounds_[id];
  round.id = id;
  round.partition = partition.config.id;
  round.generation = partition.config.generation;
  round.peer = peer;
  round.placement = partition.config.placement;
  round.moves = partition.config.phase != MovePhase::kStable;
  round.reconciliation = partition.config.reconciliation.id;
  round.begun = self_.now.mono;
  round.deadline = self_.now.mono + self_.options.request_timeout;
  round.sums.push_back({});
  advance(round);
}

// Sends the next steps, as far as the window and the budget allow.
void Rounds::advance(Round& round) {
  Partition* partition = partitions_.find(round.partition);
  if (partition == nullptr || partition->config.generation != round.generation ||
      !partition->pairs.contains(round.peer)) {
    return end(round.id, false);
  }
  const auto has_work = [&round] {
    return !round.sums.empty() || !round.pushes.empty() || !round.pulls.empty() ||
           !round.lists.empty();
  };
  round.throttled = false;
  while (has_work() && !round.cold && may_send(round)) {
    if (paid_until_ > self_.now.mono + kBurst) {
      round.throttled = true;
      if (round.steps.empty()) {
        round.deadline = paid_until_ + self_.options.request_timeout;
      }
      return;
    }
    send_step(*partition, round);
  }
  if (!has_work() && round.steps.empty()) {
    end(round.id, true);
  }
}

// The rounds with one peer share its link, but each may always have one step in flight.
bool Rounds::may_send(const Round& round) const {
  return round.steps.empty() ||
         (steps_to(round.peer) < round.window && !KVORUM_MUTANT(kOneStepInFlight));
}

std::size_t Rounds::steps_to(NodeId peer) const {
  std::size_t steps = 0;
  for (const auto& [id, round] : rounds_) {
    steps += round.peer == peer ? round.steps.size() : 0;
  }
  return steps;
}

void Rounds::send_step(Partition& partition, Round& round) {
  Message message = partition.make(MessageType::kSync, round.peer);
  if (!round.sums.empty()) {
    for (const Range range : std::exchange(round.sums, {})) {
      message.sums.emplace_back(range, partition.table.sum(range));
    }
  } else if (!round.pushes.empty()) {
    message.type = MessageType::kRows;
    message.purposes = kForAntiEntropy;
    take_pushes(partition, round, message);
    if (round.cold) {
      return;
    }
    round.step_bytes = message.rows.bytes().size();
  } else if (!round.pulls.empty()) {
    message.type = MessageType::kPrints;
    message.purposes = kForAntiEntropy;
    // What does not fit into the answer would have to be asked for again, one round trip later.
    const auto rows = kStepRows * step_scale(round);
    const auto fitting =
        rows * round.record_bytes <= step_bytes(rows) ? rows : kPushBytes / round.record_bytes + 1;
    const auto count = std::min({round.pulls.size(), rows, fitting});
    const auto end = round.pulls.begin() + static_cast<std::ptrdiff_t>(count);
    message.prints.assign(round.pulls.begin(), end);
    round.pulls.erase(round.pulls.begin(), end);
    partition.kind().add_contexts(partition, message);
  } else {
    const auto leaves = kStepPrints * step_scale(round) / round.leaf_prints;
    const auto count =
        std::min(round.lists.size(), std::clamp<std::size_t>(leaves, 1, kListRanges));
    const auto end = round.lists.begin() + static_cast<std::ptrdiff_t>(count);
    message.ranges.assign(round.lists.begin(), end);
    round.lists.erase(round.lists.begin(), end);
  }
  if (message.type == MessageType::kSync) {
    message.known = partition.stable.stored();
    message.cut = partition.stable.cut();
    message.cover = partition.cover.all();
    message.time = self_.clock.range();  // a new replica must know the confirmed deadlines
  }
  message.id = self_.timers.new_id();
  if (round.steps.empty()) {
    round.deadline = self_.now.mono + self_.options.request_timeout;
  }
  round.steps.emplace(message.id, Step{self_.now.mono, steps_to(round.peer) + 1,
                                       message.prints.size(), message.ranges});
  self_.stats.sync_bytes_sent += size_of(message);
  spend(round, size_of(message));
  self_.outbox.send(std::move(message));
}

// Answers mostly arrive in order. One that overtakes does not extend the wait for a lost one.
Rounds::Step Rounds::take_step(Round& round, const Message& answer) {
  const auto now = self_.now.mono;
  if (round.steps.begin()->first == answer.id) {
    round.deadline = now + self_.options.request_timeout;
  }
  auto step = std::move(round.steps.extract(answer.id).mapped());
  const auto took = std::max<Duration>(now - step.sent, Duration(1));
  round.round_trip = std::min(round.round_trip, took);
  const auto delivered =
      static_cast<std::int64_t>(step.in_flight) * (round.round_trip + kStepQueueTime) / took;
  round.window = std::min({static_cast<std::size_t>(delivered + 2),
                           static_cast<std::size_t>(round.round_trip / kTimePerStep + 2),
                           kMaxBytesInFlight / std::max(round.step_bytes, kPushBytes)});
  return step;
}

void Rounds::moving(NodeId peer, Instant sent_after) {
  for (auto& [id, round] : rounds_) {
    if (round.peer == peer && !round.steps.empty() &&
        round.steps.begin()->second.sent > sent_after) {
      round.deadline = std::max(round.deadline, self_.now.mono + self_.options.request_timeout);
    }
  }
}

std::size_t Rounds::step_scale(const Round& round) {
  return static_cast<std::size_t>(
      std::min<std::int64_t>(round.round_trip / 1ms + 1, kMaxStepScale));
}

// As many as one message takes, up to the first whose value is not here. If that is the first of
// all, the round waits for what the next message would take.
void Rounds::take_pushes(Partition& partition, Round& round, Message& message) {
  std::size_t bytes = 0;
  const auto rows = kStepRows * step_scale(round);
  while (!round.pushes.empty() && bytes < step_bytes(rows) && message.rows.size() < rows) {
    auto& [key, row] = round.pushes.front();
    const auto held = row.empty() ? partition.table.item(key) : Table::Item();
    if (held.cold) {
      break;
    }
    if (row.empty()) {
      row = partition.kind().whole(partition, key);
    }
    if (!row.empty()) {
      bytes += key.size() + row.size();
      message.rows.add(key, row);
    }
    round.pushes.pop_front();
  }
  self_.stats.sync_rows_sent += message.rows.size();
  round.cold = bytes == 0 && !round.pushes.empty();
  std::size_t wanted = 0;
  for (std::size_t i = 0;
       round.cold && i < std::min(rows, round.pushes.size()) && wanted < step_bytes(rows); ++i) {
    const auto& [key, row] = round.pushes[i];
    const auto held = row.empty() ? partition.table.item(key) : Table::Item();
    wanted += key.size() + row.size() + held.bytes;
    partition.fetches.add_if_cold(key);
  }
}

// Bytes of a round of ours, either way.
void Rounds::spend(const Round& round, std::size_t bytes) {
  const auto& options = self_.options;
  const auto rate = std::max<std::size_t>(
      round.moves ? options.move_bytes_per_s / move_slowdown_ : options.sync_bytes_per_s, 1);
  paid_until_ = std::max(paid_until_, self_.now.mono) + Duration(1s) / rate * bytes;
}

void Rounds::end(std::uint64_t id, bool finished) {
  const Round round = std::move(rounds_.at(id));
  rounds_.erase(id);
  next_at_ = self_.now.mono;
  Partition* partition = partitions_.find(round.partition);
  if (partition == nullptr) {
    return;
  }
  const auto at = partition->pairs.find(round.peer);
  if (at == partition->pairs.end()) {
    return;
  }
  Pair& pair = at->second;
  pair.active = false;
  // The answers were another incarnation's, or it has gone since: what it said holds no more.
  if (!finished || partition->config.generation != round.generation ||
      !self_.peers.is_current({round.peer, round.incarnation})) {
    pair.failures = partition->is_round_urgent(round.peer, pair)
                        ? 0
                        : std::min(pair.failures + 1, kMaxFailures);
    return schedule(*partition, round.peer, self_.options.sync_interval * (1 << pair.failures));
  }
  pair.failures = 0;
  ++self_.stats.sync_rounds;
  partition->actors.mark_replaced({round.peer, round.incarnation}, round.begun);
  finish(*partition, pair,
         {round.begun, round.known, round.cover, round.cut, round.sure_of, round.copied,
          round.placement});
  pair.reconciled = round.reconciliation;
  partition->reconciliation.update();
  schedule(*partition, round.peer,
           partition->is_round_urgent(round.peer, pair) ? Duration()
           : round.differed                             ? self_.options.sync_interval
                                                        : self_.options.sync_idle_interval);
}

// We have now all that the other side had when the round began.
void Rounds::finish(Partition& partition, Pair& pair, const Shown& shown) {
  pair.finished = shown.begun;
  pair.sure_of = std::max(pair.sure_of.value_or(0), shown.sure_of);
  pair.placement = std::max(pair.placement, std::min(shown.placement, partition.config.placement));
  partition.cover.add(shown.cover);
  if (KVORUM_MUTANT(kCoverAll)) {
    for (auto& [id, other] : partitions_) {
      other.cover.add(shown.cover);
    }
  }
  partition.stable.learn(shown.known);
  if (partition.config.causal && partition.is_refilling()) {
    partition.stable.assume_dropped(shown.cut);  // while we were not there
  }
  partition.move.update(shown.copied);
  partition.actors.close_gone();
  partition.stable.store_known();
  partition.cover.begin_history_if_lost();
  partition.refill.update();
  partition.stable.advance();
  partitions_.note_closed();
}

void Rounds::on_sync(const Message& message) {
  Partition& partition = *partitions_.find(message.partition);
  partition.stable.hear(message);
  partition.stable.store_known();
  Message answer = partition.make(MessageType::kSyncDone, message.from);
  answer.id = message.id;
  answer.known = partition.stable.stored();
  answer.cut = partition.stable.cut();
  answer.cover = partition.cover.all();
  answer.time = self_.clock.range();
  for (std::size_t i = 0; i < std::min(message.sums.size(), kSums); ++i) {
    const auto& [range, sum] = message.sums[i];
    if (!Table::has(range) || partition.table.sum(range) == sum) {
      continue;
    }
    for (int part = 0; range.level < Table::kDepth && part < Table::kFanOut; ++part) {
      answer.sums.emplace_back(part_of(range, part), partition.table.sum(part_of(range, part)));
    }
  }
  for (const Range range : message.ranges) {
    if (Table::has(range) && range.level == Table::kDepth && answer.prints.size() < kListPrints) {
      const auto prints = partition.table.prints(range);
      answer.ranges.push_back(range);
      answer.prints.insert(answer.prints.end(), prints.begin(), prints.end());
    }
  }
  const auto pair = partition.pairs.find(message.from);
  const bool equal = message.sums.size() == 1 && message.sums.front().first == Range() &&
                     message.sums.front().second == partition.table.digest();
  if (equal && pair != partition.pairs.end() &&
      self_.peers.is_current({message.from, message.incarnation})) {
    // As good as a round of our own.
    finish(partition, pair->second,
           {self_.now.mono, message.known, message.cover, message.cut, message.sure_of,
            message.copied, message.placement});
    if (!pair->second.active && !partition.is_round_urgent(message.from, pair->second)) {
      schedule(partition, message.from, self_.options.sync_idle_interval);
    }
  }
  self_.stats.sync_bytes_sent += size_of(answer);
  self_.outbox.send(std::move(answer));
}

void Rounds::on_sync_done(const Message& message) {
  Round* round = find(message);
  if (round == nullptr) {
    return;
  }
  Partition& partition = *partitions_.find(message.partition);
  if (std::exchange(round->answered, true)) {
    if (round->incarnation != message.incarnation) {
      return end(round->id, false);
    }
  } else {
    round->incarnation = message.incarnation;
    round->known = message.known;
    round->cover = message.cover;
    round->cut = message.cut;
    round->sure_of = message.sure_of;
    round->copied = message.copied;
  }
  partition.stable.hear(message);
  const auto asked = take_step(*round, message).ranges;
  spend(*round, size_of(message));
  for (const auto& [range, sum] : message.sums) {
    if (!Table::has(range) || partition.table.sum(range) == sum) {
      continue;
    }
    round->differed = true;
    for (int part = 0; range.level < Table::kDepth && part < Table::kFanOut; ++part) {
      round->sums.push_back(part_of(range, part));
    }
    if (range.level == Table::kDepth) {
      round->lists.push_back(range);
    }
  }
  if (!message.ranges.empty()) {
    round->leaf_prints = 1 + std::max(message.prints.size() / message.ranges.size(),
                                      partition.table.rows() / kLeaves);
  }
  const auto theirs = combine(message.prints);
  const auto [unlisted, surplus] = std::ranges::mismatch(asked, message.ranges);
  if (surplus != message.ranges.end()) {
    return end(round->id, false);  // not what was asked
  }
  for (const Range range : message.ranges) {
    compare_list(partition, range, theirs, *round);
  }
  round->lists.insert(round->lists.begin(), unlisted, asked.end());
  advance(*round);
}

void Rounds::compare_list(const Partition& partition, Range range,
                          const std::vector<KeyPrint>& theirs, Round& round) {
  const auto ours = combine(partition.table.prints(range));
  const auto leaf_of = [](const KeyPrint& print) {
    return Table::range_of(print.hash, Table::kDepth).number;
  };
  auto mine = ours.begin();
  const auto push_next = [&] {
    partition.table.each_of((mine++)->hash, [&](const Table::Item& item) {
      round.pushes.emplace_back(item.key, Bytes());
    });
  };
  for (auto at = std::ranges::lower_bound(theirs, range.number, {}, leaf_of);
       at != theirs.end() && leaf_of(*at) == range.number; ++at) {
    while (mine != ours.end() && mine->hash < at->hash) {
      push_next();
    }
    const auto sum = mine != ours.end() && mine->hash == at->hash ? (mine++)->fingerprint : 0;
    if (sum != at->fingerprint && !(KVORUM_MUTANT(kSyncShort) && std::next(at) == theirs.end())) {
      round.pulls.push_back({at->hash, sum});
    }
  }
  while (mine != ours.end()) {
    push_next();
  }
}

void Rounds::resume(PartitionId partition) {
  std::vector<std::uint64_t> ids;
  for (auto& [id, round] : rounds_) {
    if (round.partition == partition && std::exchange(round.cold, false)) {
      ids.push_back(id);
    }
  }
  for (const std::uint64_t id : ids) {
    advance(rounds_.at(id));
  }
}

bool Rounds::on_rows_done(const Message& message) {
  Round* round = find(message);
  if (round != nullptr) {
    take_step(*round, message);
    advance(*round);
  }
  return round != nullptr;
}

bool Rounds::on_prints_done(const Message& message) {
  Round* round = find(message);
  if (round != nullptr) {
    pull(message, *round);
  }
  return round != nullptr;
}

Instant Rounds::wake_at() const {
  Instant wake = next_at_;
  for (const auto& [id, round] : rounds_) {
    wake = std::min({wake, round.deadline, round.throttled ? paid_until_ : Instant::max()});
  }
  return wake;
}

void Rounds::pull(const Message& message, Round& round) {
  Partition& partition = *partitions_.find(message.partition);
  if (message.prints.size() >= round.steps.at(message.id).asked) {
    spend(round, size_of(message));
    return end(round.id, false);
  }
  std::vector<std::pair<Bytes, Bytes>> pushes;
  bool cold = false;
  const bool merged = each_row(message.rows, partition.table, [&](const RowList::Item& theirs) {
    auto taken = partition.kind().take(partition, theirs.key, theirs.row);
    cold = cold || taken.cold;
    if (taken.answer) {
      pushes.emplace_back(theirs.key, std::move(*taken.answer));
    }
    return !taken.failed;
  });
  if (!merged) {
    return end(round.id, false);
  }
  if (cold) {
    return partition.fetches.park(message);
  }
  spend(round, size_of(message));
  if (!message.rows.empty()) {
    round.step_bytes = message.rows.bytes().size();
    round.record_bytes = round.step_bytes / message.rows.size();
  }
  take_step(round, message);
  std::move(pushes.begin(), pushes.end(), std::back_inserter(round.pushes));
  round.pulls.insert(round.pulls.begin(), message.prints.begin(), message.prints.end());
  advance(round);
}

}  // namespace kvorum::dynamo
