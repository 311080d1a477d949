#include "dynamo/merge/test_timeline.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/check.h"
#include "dynamo/limits.h"
#include "dynamo/merge/draft.h"
#include "dynamo/merge/test_commands.h"

namespace kvorum::dynamo::test {
namespace {

constexpr std::int64_t kTimelineStartMs = 1'000'000;
constexpr std::int64_t kTimelineStepMs = 1'000;

WallMs time_of_step(int step) { return WallMs(kTimelineStartMs + step * kTimelineStepMs); }

// Deadlines lie halfway between two steps.
WallMs deadline_after(WallMs now, int ttl) {
  return now + (ttl * kTimelineStepMs - kTimelineStepMs / 2);
}

int first_step_after(std::optional<WallMs> deadline) {
  return deadline ? static_cast<int>((*deadline - time_of_step(0)) / kTimelineStepMs) + 1
                  : Timeline::kForever;
}

std::optional<Timeline::Shown> shown_at(const MergeRecord& record, WallMs now) {
  if (!record.exists(now)) {
    return std::nullopt;
  }
  record.read_at(now);
  auto value = static_cast<std::int64_t>(record.size());
  if (record.type() == ValueType::kString) {
    const ElementValue string = record.find({}, now).value();
    value = std::stoll(Bytes(string.base.value_or("0"))) +
            string.sum.value_or(Amount()).to_integer().value();
  }
  return Timeline::Shown{value, first_step_after(record.deadline())};
}

MergeRecord copy_of(const MergeRecord& record) {
  Row row;
  record.to_row(row);
  MergeRecord copy;
  CHECK(copy.load(row));
  return copy;
}

}  // namespace

Timeline::Timeline(const Options& options, const Steps& steps) : options_(options) {
  for (std::uint32_t at = 0; at < replicas_.size(); ++at) {
    replicas_[at].last = {{NodeId(at + 1), Incarnation(1)}, 0};
    replicas_[at].skew_ms = options.skew_ms[at];
    if (options.stored != nullptr) {
      step_ = options.stored->steps;
      replicas_[at].record = record_from_hex(options.stored->records[at]);
      replicas_[at].last.counter = step_;  // above all that it has used
    }
  }
  for (const std::string& step : steps) {
    ++step_;
    const Dot before = replicas_.front().last;
    run(step);
    const char* const instead_of_gc = replicas_.front().last == before ? "sync" : "tick";
    uncollected_steps_.push_back(step == "gc" ? instead_of_gc : step);
  }
  const Bytes all = row_bytes(merged({0, 1, 2}));
  check(row_bytes(merged({2, 1, 0})) == all && row_bytes(merged({1, 2, 0})) == all,
        "the order of merges matters");
}

void Timeline::check(bool holds, const char* what) {
  if (!holds && failure_.empty()) {
    failure_ = fmt::format("{} at step {}", what, step_);
  }
}

WallMs Timeline::clock_of(const Replica& replica) const {
  return time_of_step(step_) + replica.skew_ms;
}

void Timeline::run(const std::string& step) {
  std::istringstream words(step);
  std::string name;
  std::string command;
  std::string argument;
  words >> name >> command >> argument;
  if (name == "sync" || name == "gc" || name == "tick") {
    synchronize();
  }
  if (name == "gc") {
    collect();
  } else if (name == "tick") {
    Replica& first = replicas_.front();
    first.record.write(std::span<const Edit>(), next_writer(first), clock_of(first), nullptr);
  }
  if (command.empty()) {
    return;
  }
  Replica& replica = replicas_.at(name.front() - 'a');
  if (command == ">") {
    send(replica, replicas_.at(argument.front() - 'a'));
  } else if (command == "crash") {
    crashed_.push_back(replica.last.replica);
    replica.last.replica.incarnation = Incarnation(crashed_.size() + 1);
  } else {
    run_command(replica, command, argument.empty() ? kForever : std::stoi(argument));
  }
}

// Decides as the interpreter does whether the command changes anything.
void Timeline::run_command(Replica& replica, const std::string& command, int ttl) {
  const auto before = shown_at(replica.record, clock_of(replica));
  const bool renews = command == "expire" || command == "persist";
  const bool replaces = command.starts_with("set") || command == "del";
  if (before && !renews && !replaces &&
      (replica.record.type() == ValueType::kSet) != (command == "sadd")) {
    return;  // WRONGTYPE
  }
  if (before ? command == "setnx" || (command == "persist" && before->end == kForever) : renews) {
    return write(replica, {});
  }
  if (command == "hit" && !before) {
    take_effect(replica, "set", ttl);
  }
  const bool limits = command == "hit" || command == "count";
  take_effect(replica,
              renews                       ? "expire"
              : limits                     ? "incr"
              : command.starts_with("set") ? "set"
                                           : command,
              ttl, std::int64_t{100} * step_);
  if (command == "count" && !before) {
    take_effect(replica, "expire", ttl);
  }
}

void Timeline::take_effect(Replica& replica, const std::string& command, int ttl,
                           std::int64_t value) {
  const WallMs now = clock_of(replica);
  const auto deadline = ttl != kForever ? std::optional(deadline_after(now, ttl)) : std::nullopt;
  const std::string expiry = deadline ? fmt::format("expire {}", deadline->value()) : "persist";
  std::optional<Shown> wanted = shown_at(replica.record, now).value_or(Shown());
  Edit edit;
  if (command == "set") {
    edit = parse_edit(fmt::format("set {} {}", value, expiry)).value();
    wanted = {value, first_step_after(deadline)};
  } else if (command == "keepttl" || command == "pfadd") {
    edit = parse_edit(fmt::format("unite {}", value)).value();
    edit.rule = command == "pfadd" ? Entry::Rule::kUnion : Entry::Rule::kLast;
    wanted->value = value;
  } else if (command == "expire") {
    edit = parse_edit(expiry).value();
    wanted->end = first_step_after(deadline);
  } else if (command == "del") {
    edit.clears = true;
    wanted.reset();
  } else {
    edit = parse_edit(command == "incr" ? "incr 1" : fmt::format("sadd m{}", step_)).value();
    ++wanted->value;
  }
  write(replica, edit);
  effects_.push_back({step_, command, shown_at(replica.record, now), wanted});
}

Writer Timeline::next_writer(Replica& replica) const {
  ++replica.last.counter;
  const HybridTime latest = std::max(replica.stamp, replica.record.stamp());
  replica.stamp = std::max(HybridTime::at(clock_of(replica)), HybridTime{latest.packed + 1});
  replica.delta.clear();
  return {replica.last, replica.stamp};
}

void Timeline::write(Replica& replica, const Edit& edit) {
  const WallMs now = clock_of(replica);
  const Bytes before = row_bytes(replica.record);
  std::optional<Shown> drafted;
  {
    MergeRecord::Draft draft(replica.record, now);
    draft.apply(edit);
    drafted = shown_at(replica.record, now);
  }
  check(row_bytes(replica.record) == before, "a draft leaves a trace");
  replica.record.write(edit, next_writer(replica), now, &replica.delta);
  check(shown_at(replica.record, now) == drafted, "a draft differs from its write");
  check_stored_form(replica);
}

void Timeline::check_stored_form(const Replica& replica) {
  const MergeRecord& record = replica.record;
  const auto is_same = [&](const MergeRecord& other) {
    return row_bytes(other) == row_bytes(record) && other.deadlines() == record.deadlines() &&
           other.has_leftovers() == record.has_leftovers() &&
           shown_at(other, clock_of(replica)) == shown_at(record, clock_of(replica));
  };
  Row row;
  record.to_row(row);
  MergeRecord own;
  own.load_own(row);
  check(is_same(own) && is_same(copy_of(record)), "a loaded record differs");
}

void Timeline::send(const Replica& from, Replica& to) {
  std::vector<Loser> losers;
  Row theirs;
  Row ours;
  from.record.to_row(theirs);
  to.record.to_row(ours);
  MergeRecord whole = copy_of(to.record);
  whole.merge(from.record, stable_, losers);
  if (is_plain_successor(theirs, ours, stable_)) {
    check(whole.bytes() == from.record.bytes() && !whole.has_leftovers() && losers.empty(),
          "a successor is not plain");
  }
  Delta delta;
  if (!decode(from.delta, delta) ||
      to.record.apply(delta, stable_, losers) != MergeRecord::Applied::kDone) {
    to.record.merge(from.record, stable_, losers);
  }
  check(to.record.bytes() == whole.bytes() && show(to.record) == show(whole),
        "a delta differs from its record");
  to.delta.clear();
  check_stored_form(to);
}

void Timeline::synchronize() {
  for (const auto& [from, to] : {std::pair(1, 0), {2, 0}, {0, 1}, {0, 2}}) {
    send(replicas_[from], replicas_[to]);
  }
}

// All writes so far are stable. The key is purged if it has expired by every clock.
void Timeline::collect() {
  Replica& collector = replicas_.front();
  MergeRecord& record = collector.record;
  stable_.merge(record.context());
  for (const ReplicaId& replica : crashed_) {
    stable_.add({replica, kClosed});
  }
  const Stability stability{
      stable_, [this](const Context::Seen& seen) { return stable_.of(seen.replica) == kClosed; },
      true};
  if (record.deadline() &&
      *record.deadline() <= time_of_step(step_) + std::ranges::min(options_.skew_ms)) {
    const Writer writer = next_writer(collector);
    record.load({Context(record.context()), {}});
    record.write(Edit(), writer, clock_of(collector), nullptr);
  } else if (record.find_garbage(stability) == MergeRecord::Garbage::kNow) {
    record.collect(stability, next_writer(collector), &collector.delta);
  }
  check_stored_form(collector);
}

MergeRecord Timeline::merged(const std::array<std::size_t, 3>& order) const {
  MergeRecord all = copy_of(record(order[0]));
  std::vector<Loser> losers;
  all.merge(record(order[1]), stable_, losers);
  all.merge(record(order[2]), stable_, losers);
  return all;
}

std::optional<Timeline::Shown> Timeline::healed(int later) const {
  return shown_at(merged({0, 1, 2}), time_of_step(step_ + later));
}

std::string to_text(const std::optional<Timeline::Shown>& shown) {
  return !shown                             ? "-"
         : shown->end == Timeline::kForever ? fmt::to_string(shown->value)
                                            : fmt::format("{} until {}", shown->value, shown->end);
}

Steps steps_of(const std::string& history) {
  Steps steps;
  std::istringstream text(history);
  for (std::string step; std::getline(text >> std::ws, step, ',');) {
    steps.push_back(step);
  }
  return steps;
}

}  // namespace kvorum::dynamo::test
