// Timestamps decide between writes, and clocks may be skewed, so real time does not order the
// writes. The check therefore looks for any one order of a key's writes in which each read returns
// a write that is not older than those it must see.
//
// It builds that order from the newest write down. A write can come next if every read that must
// see it has its value, or the value of a write that is already placed. Placing a write never
// blocks another one, so the greedy construction is complete.
#include "check/quorum/quorum.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "check/shrink.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level_table.h"

namespace kvorum::check {
namespace quorum {
namespace {

constexpr std::uint8_t kDefaultReplicas = 3;
constexpr std::string_view kSiblingSeparator = " | ";
constexpr std::size_t kMaxMissesInSentence = 3;

// From `time` on, `replicas` have the write. `operation` is the write, or a read that returned it.
struct Acknowledgement {
  std::int64_t time = 0;
  std::uint8_t replicas = 0;
  std::uint32_t operation = 0;
};

struct Write {
  std::uint32_t operation = 0;
  std::vector<Acknowledgement> acknowledgements;
  std::size_t next_read = 0;  // no earlier read blocks it
  bool placed = false;
};

struct Read {
  std::uint32_t operation = 0;
  std::uint8_t replicas = 0;
  std::vector<Text> values;          // several if it returned siblings
  std::vector<std::size_t> blocked;  // writes
};

// A read that has to see a write.
struct Miss {
  std::size_t write = 0;
  std::size_t read = 0;
};

Verdict undecided(std::string reason, std::string detail) {
  Verdict verdict;
  verdict.answer = Answer::kUnknown;
  verdict.reason = std::move(reason);
  verdict.detail = std::move(detail);
  return verdict;
}

class KeyCheck {
 public:
  // `operations` are the key's puts, deletes and successful gets, by start time.
  KeyCheck(const History& history, const std::vector<std::uint32_t>& operations)
      : history_(history), initial_(history.initial_of(op(operations.front()).key)) {
    for (const auto i : operations) {
      n_ = std::max(n_, op(i).quorum.n);
      conflict_ = std::max(conflict_, op(i).quorum.conflict);
    }
    assumed_n_ = n_ == 0;
    if (assumed_n_) {
      n_ = kDefaultReplicas;
      for (const auto i : operations) {
        n_ = std::max(n_, replicas_of(op(i)));
      }
    }
    for (const auto i : operations) {
      if (op(i).is_write()) {
        add_write(i);
      }
    }
    for (const auto i : operations) {
      if (!op(i).is_write()) {
        add_read(i);
      }
    }
  }

  bool is_last_writer_wins() const { return conflict_ == Conflict::kLww; }

  Verdict check(const Budget& budget) {
    for (const auto& read : reads_) {
      if (!std::ranges::all_of(read.values, [&](Text value) {
            return value == initial_ || !sources(read, value, 1).empty();
          })) {
        Verdict verdict;
        verdict.answer = Answer::kViolation;
        verdict.core = {read.operation};
        verdict.sentence = described(read.operation) + " returned a value that nobody had written";
        return verdict;
      }
    }
    return is_last_writer_wins() ? order_writes(budget) : check_each_read(budget);
  }

 private:
  const Operation& op(std::uint32_t i) const { return history_.operations[i]; }
  std::string described(std::uint32_t i) const { return describe(history_, op(i)); }

  std::uint8_t replicas_of(const Operation& operation) const {
    if (operation.quorum.n != 0) {
      return operation.quorum.replicas;
    }
    if (operation.final) {
      return n_;
    }
    const auto level = operation.level == kAbsent ? Level{.kind = LevelKind::kQuorum}
                                                  : parse_level(history_.texts[operation.level]);
    return level ? requested_replicas(*level, operation.is_write(), n_).value_or(1) : 0;
  }

  void add_write(std::uint32_t i) {
    writes_of_[op(i).value].push_back(writes_.size());
    auto& write = writes_.emplace_back();
    write.operation = i;
    if (op(i).ended == Ended::kOk) {
      write.acknowledgements.push_back({op(i).end_ns, replicas_of(op(i)), i});
    }
  }

  void add_read(std::uint32_t i) {
    auto& read = reads_.emplace_back();
    read.operation = i;
    read.replicas = replicas_of(op(i));
    read.values = values_of(op(i).value);
    // A read repairs the replicas that it asked before it returns.
    const auto found = sources(read, op(i).value, 2);
    if (read.replicas <= n_ / 2 || op(i).value == initial_ || found.size() != 1) {
      return;
    }
    auto& known = writes_[found.front()].acknowledgements;
    if (std::ranges::none_of(known, [&](const Acknowledgement& one) {
          return one.time <= op(i).end_ns && one.replicas >= read.replicas;
        })) {
      known.push_back({op(i).end_ns, read.replicas, i});
    }
  }

  std::vector<Text> values_of(Text result) const {
    if (conflict_ != Conflict::kSiblings || result == kAbsent || writes_of_.contains(result)) {
      return {result};
    }
    std::vector<Text> values;
    const std::string_view text = history_.texts[result];
    for (std::size_t begin = 0; begin <= text.size();) {
      const auto end = std::min(text.find(kSiblingSeparator, begin), text.size());
      const auto value = history_.texts.find(text.substr(begin, end - begin));
      if (value == kAbsent) {
        return {result};
      }
      values.push_back(value);
      begin = end + kSiblingSeparator.size();
    }
    return values;
  }

  // Up to `limit` writes of `value` that began before the read ended.
  std::vector<std::size_t> sources(const Read& read, Text value, std::size_t limit) const {
    std::vector<std::size_t> found;
    if (const auto all = writes_of_.find(value); all != writes_of_.end()) {
      for (const auto write : all->second) {
        if (found.size() == limit || !is_source(writes_[write], read, value)) {
          break;
        }
        found.push_back(write);
      }
    }
    return found;
  }

  bool is_source(const Write& write, const Read& read, Text value) const {
    return op(write.operation).value == value &&
           op(write.operation).start_ns <= op(read.operation).end_ns;
  }

  // Why the read has to see the write, or null.
  const Acknowledgement* obligation(const Write& write, const Read& read) const {
    if (op(read.operation).end_ns >= op(write.operation).quorum.lost_ns) {
      return nullptr;
    }
    const auto found = std::ranges::find_if(write.acknowledgements, [&](const auto& one) {
      return one.time < op(read.operation).start_ns && one.replicas + read.replicas > n_;
    });
    return found == write.acknowledgements.end() ? nullptr : &*found;
  }

  Verdict order_writes(const Budget& budget) {
    for (std::size_t i = 0; i < reads_.size(); ++i) {
      open_.insert(open_.end(), i);
      open_by_value_[op(reads_[i].operation).value].emplace(op(reads_[i].operation).end_ns, i);
    }
    for (std::size_t i = 0; i < writes_.size(); ++i) {
      auto since = kNever;
      for (const auto& one : writes_[i].acknowledgements) {
        since = std::min(since, one.time);
      }
      const auto first = std::ranges::upper_bound(
          reads_, since, {}, [this](const Read& read) { return op(read.operation).start_ns; });
      writes_[i].next_read = static_cast<std::size_t>(first - reads_.begin());
      candidates_.push_back(i);
    }
    while (!candidates_.empty()) {
      if (const char* reason = budget.spent(0)) {
        return undecided(reason, "no order of the writes was found yet");
      }
      const auto write = candidates_.back();
      candidates_.pop_back();
      place_or_block(write);
    }
    for (auto i = writes_.size(); i-- > 0;) {
      if (!writes_[i].placed) {
        return violation(misses_from(i));
      }
    }
    return {};
  }

  void place_or_block(std::size_t index) {
    auto& write = writes_[index];
    const auto& operation = op(write.operation);
    for (auto at = open_.lower_bound(write.next_read); at != open_.end(); ++at) {
      auto& read = reads_[*at];
      if (obligation(write, read) != nullptr && !is_source(write, read, op(read.operation).value)) {
        write.next_read = *at;
        read.blocked.push_back(index);
        return;
      }
    }
    write.placed = true;
    auto& reads = open_by_value_[operation.value];
    for (auto at = reads.lower_bound(operation.start_ns); at != reads.end(); at = reads.erase(at)) {
      open_.erase(at->second);
      const auto& blocked = reads_[at->second].blocked;
      candidates_.insert(candidates_.end(), blocked.rbegin(), blocked.rend());
    }
  }

  // A read blocks the write, and each write that this read can have returned is blocked as well.
  std::vector<Miss> misses_from(std::size_t write) const {
    std::vector<Miss> misses = {{write, writes_[write].next_read}};
    std::set<std::size_t> seen = {write};
    for (std::size_t i = 0; i < misses.size(); ++i) {
      const auto& read = reads_[misses[i].read];
      for (const auto source : sources(read, op(read.operation).value, writes_.size())) {
        if (seen.insert(source).second) {
          misses.push_back({source, writes_[source].next_read});
        }
      }
    }
    return misses;
  }

  // The other conflict rules have no total order of writes. A read misses a write if it shows
  // nothing that can have replaced the write.
  Verdict check_each_read(const Budget& budget) const {
    for (std::size_t i = 0; i < reads_.size(); ++i) {
      if (const char* reason = budget.spent(0)) {
        return undecided(reason, "some reads were not checked");
      }
      const auto& read = reads_[i];
      auto write = std::ranges::upper_bound(writes_, replaced_until(read), {}, [this](auto& one) {
        return op(one.operation).start_ns;
      });
      for (; write != writes_.end() && op(write->operation).start_ns < op(read.operation).start_ns;
           ++write) {
        if (obligation(*write, read) != nullptr) {
          return violation({{static_cast<std::size_t>(write - writes_.begin()), i}});
        }
      }
    }
    return {};
  }

  // The read's result can have replaced the writes that began up to this time. A delete that is
  // concurrent with a sibling is invisible, and with `lexical` or `merge` an old value may win.
  std::int64_t replaced_until(const Read& read) const {
    auto values = read.values;
    values.push_back(kAbsent);
    auto until = std::numeric_limits<std::int64_t>::min();
    for (const auto value : values) {
      for (const auto write : sources(read, value, writes_.size())) {
        until = std::max(until, op(writes_[write].operation).end_ns);
      }
    }
    const bool any_value = (conflict_ == Conflict::kLexical || conflict_ == Conflict::kMerge) &&
                           read.values.front() != kAbsent;
    return any_value ? kNever : until;
  }

  Verdict violation(const std::vector<Miss>& misses) const {
    Verdict verdict;
    verdict.answer = Answer::kViolation;
    std::set<std::uint32_t> core;
    std::vector<std::string> clauses;
    for (const auto& miss : misses) {
      const auto write = writes_[miss.write].operation;
      const auto& read = reads_[miss.read];
      const auto& known = *obligation(writes_[miss.write], read);
      core.insert({write, read.operation, known.operation});
      for (const auto source : sources(read, op(read.operation).value, writes_.size())) {
        core.insert(writes_[source].operation);
      }
      const auto counts = fmt::format("R + W > N, {} + {} > {}", read.replicas, known.replicas, n_);
      verdict.edges.push_back({known.operation, read.operation, counts});
      if (known.operation != write) {
        verdict.edges.push_back({write, known.operation, "reads from"});
      }
      if (clauses.size() < kMaxMissesInSentence) {
        clauses.push_back(fmt::format(
            "{} did not return {}, which {} before it began ({})", described(read.operation),
            described(write),
            known.operation == write ? "was acknowledged" : "another read had returned", counts));
      }
    }
    verdict.core.assign(core.begin(), core.end());
    verdict.sentence = fmt::format(
        "{}{}{}", fmt::join(clauses, "; "),
        misses.size() > 1 ? "; no order of the writes explains all of these results" : "",
        assumed_n_ ? fmt::format("; the history does not state N, so {} is assumed", n_) : "");
    return verdict;
  }

  const History& history_;
  Text initial_;
  std::uint8_t n_ = 0;
  bool assumed_n_ = false;
  Conflict conflict_ = Conflict::kLww;
  std::vector<Write> writes_;  // by start time, as are the reads
  std::vector<Read> reads_;
  std::unordered_map<Text, std::vector<std::size_t>> writes_of_;  // by value
  std::set<std::size_t> open_;  // reads that no placed write explains
  std::unordered_map<Text, std::multimap<std::int64_t, std::size_t>> open_by_value_;  // by end time
  std::vector<std::size_t> candidates_;  // writes that may have become placeable
};

std::map<Text, std::vector<std::uint32_t>> by_key(const History& history) {
  std::map<Text, std::vector<std::uint32_t>> keys;
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    if (history.operations[i].may_write() || history.operations[i].observes()) {
      keys[history.operations[i].key].push_back(i);
    }
  }
  for (auto& [key, operations] : keys) {
    std::ranges::stable_sort(operations, {},
                             [&history](auto i) { return history.operations[i].start_ns; });
  }
  return keys;
}

Verdict check_one_key(const History& history, const Budget& budget) {
  const auto keys = by_key(history);
  return keys.empty() ? Verdict() : KeyCheck(history, keys.begin()->second).check(budget);
}

Verdict check_all_keys(const History& history, const Budget& budget) {
  Verdict result;
  for (const auto& operation : history.operations) {
    if (operation.quorum.n == 0 && !operation.final && operation.level != kAbsent &&
        !parse_level(history.texts[operation.level])) {
      result = undecided("unsupported",
                         fmt::format("line {}: '{}' is not a consistency level", operation.line,
                                     shown(history.texts[operation.level])));
      break;
    }
  }
  for (const auto& [key, operations] : by_key(history)) {
    if (std::ranges::none_of(operations, [&history](auto i) {
          return history.operations[i].ended == Ended::kOk || history.operations[i].observes();
        })) {
      continue;  // no operation on this key has an outcome to check
    }
    if (std::ranges::any_of(operations, [&history](auto i) {
          return history.operations[i].op > HistoryOp::kDelete;
        })) {
      result = undecided("unsupported", fmt::format("key {} has operations other than get, put "
                                                    "and delete",
                                                    shown(history.texts[key])));
      continue;
    }
    KeyCheck key_check(history, operations);
    auto verdict = key_check.check(budget);
    if (verdict.answer == Answer::kViolation && key_check.is_last_writer_wins()) {
      const auto core = verdict.core;
      if (auto smaller = judge_with_core(part_of(history, core), budget, check_one_key);
          smaller.answer == Answer::kViolation) {
        in_whole(core, smaller);
        return smaller;
      }
    }
    if (verdict.answer == Answer::kViolation) {
      return verdict;
    }
    if (verdict.answer == Answer::kUnknown) {
      result = std::move(verdict);
    }
  }
  return result;
}

}  // namespace
}  // namespace quorum

Verdict check_quorum(const History& history, const Budget& budget) {
  auto verdict = quorum::check_all_keys(history, budget);
  verdict.model = {ModelKind::kQuorum, 0};
  return verdict;
}

std::optional<std::uint8_t> requested_replicas(const Level& level, bool write, std::uint8_t n) {
  const auto majority = static_cast<std::uint8_t>(n / 2 + 1);
  const auto count = write ? level.w : level.r;
  if (level.sloppy) {
    return 0;
  }
  switch (level.kind) {
    case LevelKind::kAll:
      return n;
    case LevelKind::kQuorum:
      if (level.w == 0 && level.r == 0) {
        return majority;
      }
      return count == 0 ? std::nullopt : std::optional(count);
    case LevelKind::kLinearizable:
    case LevelKind::kLease:
      return majority;
    case LevelKind::kSequential:
    case LevelKind::kBounded:
    case LevelKind::kPrefix:
      return write ? majority : std::uint8_t{1};
    case LevelKind::kCausal:
      return std::nullopt;
    case LevelKind::kSession:
    case LevelKind::kEventual:
      break;
  }
  return 1;
}

Level served_when_ordered(const Level& level) {
  if (level.kind == LevelKind::kBounded) {
    return level;
  }
  const bool one = level.kind == LevelKind::kQuorum && level.r == 1;
  return {.kind = one ? LevelKind::kPrefix : row_of(level.kind).ordered};
}

}  // namespace kvorum::check
