#include "dynamo/merge/test_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/checksum.h"
#include "dynamo/limits.h"
#include "dynamo/merge/test_commands.h"

namespace kvorum::dynamo::test {
namespace {

constexpr std::uint64_t kModelStampStep = 1024;  // the lower bits tell the replica

}  // namespace

Model::Model(std::size_t upgraded_at) : upgraded_at_(upgraded_at) {
  for (unsigned at = 0; at < kReplicas; ++at) {
    const State empty{std::make_shared<MergeRecord>(), {}};
    replicas_[at] = {{{NodeId(at + 1), Incarnation(1)}, 0}, empty, empty};
  }
}

void Model::check(bool holds, const std::string& what) {
  if (!holds && failure_.empty()) {
    failure_ = what + " after" + trace_;
  }
}

MergeRecord Model::copy(std::size_t at) const {
  Row row;
  record(at).to_row(row);
  MergeRecord loaded;
  CHECK(loaded.load(row), "after{}", trace_);
  return loaded;
}

bool Model::store(std::size_t at, MergeRecord changed, const WriteSet& seen) {
  Replica& replica = replicas_[at];
  const Bytes bytes = row_bytes(changed);
  if (seen == replica.now.seen && bytes == row_bytes(record(at))) {
    return false;
  }
  replica.disk = replica.now;
  replica.now = {std::make_shared<MergeRecord>(std::move(changed)), seen};
  const MergeRecord& stored = record(at);
  const std::string shown = show(stored);
  const std::string wanted = expected(seen);
  check(shown == wanted, shown + " instead of " + wanted);
  const MergeRecord loaded = copy(at);
  check(row_bytes(loaded) == bytes && loaded.size() == stored.size() &&
            loaded.has_leftovers() == stored.has_leftovers() && show(loaded) == shown,
        "a wrong summary");
  for (const WallMs now :
       is_collection(loaded.type()) ? loaded.deadlines() : MergeRecord::Deadlines()) {
    loaded.read_at(now);
    const std::string left = loaded.exists(now) ? show(loaded) : "-";
    const std::string due = expected(seen, now);
    check(left == due, fmt::format("{} instead of {} at {}", left, due, now.value()));
  }
  for (std::size_t other = 0; other < kReplicas; ++other) {
    if (other != at && record(other).context() == stored.context()) {
      check(row_bytes(record(other)) == bytes, "equal contexts in different records");
    }
  }
  return true;
}

Writer Model::next_writer(std::size_t at) {
  Replica& replica = replicas_[at];
  ++replica.last.counter;
  std::uint64_t steps = HybridTime::at(replica.clock).packed / kModelStampStep;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    const std::uint64_t seen = writes_[i]->writer.stamp.packed / kModelStampStep;
    steps = replica.now.seen[i] ? std::max(steps, seen) : steps;
  }
  const std::uint64_t own = replica.last.replica.incarnation.value() * kReplicas + at;
  return {
      replica.last, {(steps + 1) * kModelStampStep + own}, nullptr, writes_.size() >= upgraded_at_};
}

Model::Write& Model::begin_write(const Writer& writer) {
  const auto write = std::make_shared<Write>();
  write->writer = writer;
  writes_.push_back(write);
  return *write;
}

void Model::commit(std::size_t at, MergeRecord changed, Write& write, const std::string& name) {
  const std::size_t number = writes_.size() - 1;
  trace_ += fmt::format(", {}: {} (#{})", at, name, number);
  WriteSet seen = replicas_[at].now.seen;
  write.hash = checksum(fmt::format("{} {} {}", name, write.writer.stamp.packed, hash_of(seen)));
  if (number > 0 && writes_[number - 1]->is_first_half) {
    seen.set(number - 1);
  }
  seen.set(number);
  store(at, std::move(changed), seen);
  write.after = replicas_[at].now;
}

bool Model::write(std::size_t at, const std::string& command) {
  if (writes_.size() + 1 >= kMaxWrites) {
    return false;
  }
  const auto split = command.find(';');
  std::vector<Edit> edits = {parse_edit(command.substr(0, split)).value()};
  const Writer next = next_writer(at);
  Replica writer = replicas_[at];
  if (split != std::string::npos) {
    Write& first = begin_write(next);
    first.is_first_half = true;
    interpret(edits.front(), writer, first);
    writer.now.seen.set(writes_.size() - 1);
    first.after = writer.now;
    edits.push_back(parse_edit(command.substr(split + 1)).value());
  }
  Write& write = begin_write(next);
  interpret(edits.back(), writer, write);
  MergeRecord changed = copy(at);
  changed.write(edits, write.writer, writer.clock, &write.delta);
  commit(at, std::move(changed), write, command);
  return true;
}

bool Model::advance(std::size_t at, WallMs now) {
  trace_ += fmt::format(", {}: at {}", at, now.value());
  return now > std::exchange(replicas_[at].clock, std::max(replicas_[at].clock, now));
}

bool Model::merge(std::size_t at, std::size_t from) {
  trace_ += fmt::format(", {}: merge {}", at, from);
  MergeRecord changed = copy(at);
  std::vector<Loser> losers;
  const bool reported = changed.merge(record(from), cut_, losers).changed;
  Row ours;
  Row theirs;
  record(at).to_row(ours);
  record(from).to_row(theirs);
  if (is_plain_successor(theirs, ours, cut_)) {
    Row merged;
    changed.to_row(merged);
    check(merged.siblings.front().value == theirs.siblings.front().value && losers.empty() &&
              !changed.has_leftovers(),
          "a successor that is not plain");
  }
  check(reported == (row_bytes(changed) != row_bytes(record(at))), "a misreported merge");
  return store(at, std::move(changed), replicas_[at].now.seen | replicas_[from].now.seen);
}

bool Model::deliver(std::size_t at, std::size_t number, bool whole) {
  const Write& write = *writes_[number];
  if (lost_[number] || write.is_first_half) {
    return false;
  }
  trace_ += fmt::format(", {}: {} #{}", at, whole ? "record" : "delta", number);
  const WriteSet& seen = replicas_[at].now.seen;
  MergeRecord changed = copy(at);
  std::vector<Loser> losers;
  if (whole || write.delta.empty()) {
    changed.merge(*write.after.record, cut_, losers);
    return store(at, std::move(changed), seen | write.after.seen);
  }
  Delta delta;
  CHECK(decode(write.delta, delta));
  std::size_t missing = 0;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    missing += write.after.seen[i] && !seen[i] && !writes_[i]->is_first_half ? 1 : 0;
  }
  using enum MergeRecord::Applied;
  const auto wanted = missing == 0 ? kRepeated : missing == 1 ? kDone : kGap;
  check(changed.apply(delta, cut_, losers) == wanted, "a wrong decision about a delta");
  return store(at, std::move(changed), wanted == kDone ? seen | write.after.seen : seen);
}

bool Model::crash(std::size_t at, bool loses) {
  trace_ += fmt::format(", {}: crash{}", at, loses ? " with loss" : "");
  Replica& replica = replicas_[at];
  crashed_.push_back(replica.last.replica);
  replica.last.replica.incarnation = Incarnation(replica.last.replica.incarnation.value() + 1);
  loses ? replica.now = replica.disk : replica.disk = replica.now;
  return true;
}

Context Model::context_of(const WriteSet& writes) const {
  Context context;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (writes[i]) {
      context.add(writes_[i]->writer.dot);
    }
  }
  return context;
}

// As in the core, nothing is collected until what is left of each crashed replica is everywhere.
bool Model::stabilize(Context& limit) {
  const WriteSet everywhere = replicas_[0].now.seen & replicas_[1].now.seen & replicas_[2].now.seen;
  const WriteSet anywhere = replicas_[0].now.seen | replicas_[1].now.seen | replicas_[2].now.seen;
  WriteSet passed = everywhere;
  WriteSet closed;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    closed[i] = std::ranges::count(crashed_, writes_[i]->writer.dot.replica) != 0;
    if (anywhere[i] && !everywhere[i] && !writes_[i]->is_first_half) {
      passed &= writes_[i]->after.seen;
    }
  }
  if ((closed & anywhere & ~passed).any()) {
    return false;
  }
  lost_ = ~anywhere & closed;
  cut_ = context_of(everywhere);
  limit = context_of(passed);
  for (const ReplicaId& replica : crashed_) {
    cut_.add({replica, kClosed});
    limit.add({replica, kClosed});
  }
  for (Replica& replica : replicas_) {
    replica.disk = replica.now;
  }
  return true;
}

// No reader notices a collection, but two of its steps matter to concurrent writes: the removal of
// deleted values, and that of an unused expiry time for entries without a lifetime.
Model::FactSet Model::collected(std::size_t at, const Context& limit) const {
  Knowledge known = knowledge_of(replicas_[at].now.seen);
  if (record(at).hidden_before() != HybridTime()) {
    return {};
  }
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    known.tombstones[i] = known.tombstones[i] && limit.covers(writes_[i]->writer.dot);
  }
  const bool drops_expiry =
      select(known.facts, has_no_lifetime).none() && limit.covers(record(at).context());
  return deleted_values(known) | select(known.facts, [drops_expiry](const Fact& one) {
           return drops_expiry && one.type == ValueType::kNone;
         });
}

bool Model::collect(std::size_t at) {
  Context limit;
  if (writes_.size() == kMaxWrites || !stabilize(limit)) {
    return false;
  }
  const Stability stability{
      limit, [&](const Context::Seen& seen) { return limit.of(seen.replica) == kClosed; }, at == 0};
  if (record(at).find_garbage(stability) != MergeRecord::Garbage::kNow) {
    return false;
  }
  Write& write = begin_write(next_writer(at));
  write.retracts.facts = collected(at, limit);
  MergeRecord changed = copy(at);
  changed.collect(stability, write.writer, &write.delta);
  commit(at, std::move(changed), write, "collect");
  return true;
}

bool Model::drop(std::size_t at) {
  Context limit;
  if (record(at).bytes() != 0 || !stabilize(limit) || !cut_.covers(record(at).context())) {
    return false;
  }
  trace_ += fmt::format(", {}: drop", at);
  return store(at, {}, replicas_[at].now.seen);
}

std::uint64_t Model::hash_of(const WriteSet& writes) const {
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    sum += writes[i] ? writes_[i]->hash : 0;
  }
  return sum;
}

// Leaves out the disks, so a search tries only one of the changes that a crash could lose.
std::uint64_t Model::hash() const {
  Bytes state;
  put_fixed(state, hash_of(~lost_));
  encode(cut_, state);
  for (const Replica& replica : replicas_) {
    encode(replica.last, state);
    put_fixed(state, replica.clock.value());
    encode(replica.now.record->context(), state);
    put_fixed(state, hash_of(replica.now.seen));
  }
  return checksum(state);
}

}  // namespace kvorum::dynamo::test
