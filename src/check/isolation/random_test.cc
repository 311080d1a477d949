// The dependency check against a brute force that runs the definitions: it tries every schedule of
// begins and commits on a store. The two share no code.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "base/prng.h"
#include "base/test_size.h"
#include "check/isolation/dependencies.h"
#include "check/isolation/test_store.h"
#include "check/judge.h"
#include "check/report/report.h"
#include "check/test_brute.h"

namespace kvorum::check::isolation::random_test {
namespace {

using Records = std::vector<HistoryRecord>;

class BruteForce {
 public:
  BruteForce(const Records& records, const IsolationRules& rules) : rules_(rules) {
    for (const auto& record : records) {
      transactions_.resize(*record.exec + 1);
      transactions_.back().push_back(record);
    }
    std::erase_if(transactions_, [](const Records& one) { return one[0].ended == Ended::kFailed; });
  }

  bool allows() { return search(std::string(transactions_.size(), kWaiting), {}); }

 private:
  static constexpr char kWaiting = 'w';
  static constexpr char kRunning = 'r';
  static constexpr char kCommitted = 'c';
  using Store = std::map<std::string, std::optional<std::string>>;

  bool is_unknown(std::size_t i) const { return transactions_[i][0].ended == Ended::kUnknown; }

  // Applies the writes, and returns whether the reads match.
  bool execute(std::size_t i, Store& store) const {
    bool matches = true;
    for (const auto& op : transactions_[i]) {
      if (op.op == HistoryOp::kGet) {
        const auto found = store.find(op.key);
        matches = matches && (found == store.end() ? std::nullopt : found->second) == op.value;
      } else {
        auto& value = store[op.key];
        value = op.op == HistoryOp::kPut ? *op.value : value.value_or("") + *op.value;
      }
    }
    return matches || is_unknown(i);
  }

  bool write_the_same_key(std::size_t i, std::size_t j) const {
    return std::ranges::any_of(transactions_[i], [&](const auto& a) {
      return std::ranges::any_of(transactions_[j], [&](const auto& b) {
        return a.op != HistoryOp::kGet && b.op != HistoryOp::kGet && a.key == b.key;
      });
    });
  }

  bool may_begin(std::size_t i, const std::string& states, Store snapshot) const {
    const auto& mine = transactions_[i][0];
    for (std::size_t j = 0; j < states.size(); ++j) {
      const auto& other = transactions_[j][0];
      const bool ordered = rules_.real_time || (rules_.sessions && other.client == mine.client);
      if (states[j] != kCommitted && ordered && !is_unknown(j) && other.end_ns < mine.start_ns) {
        return false;
      }
      if (states[j] == kRunning && (!rules_.snapshots || write_the_same_key(i, j))) {
        return false;
      }
    }
    return execute(i, snapshot);
  }

  bool search(const std::string& states, const Store& store) {
    if (!tried_.emplace(states, store).second) {
      return false;
    }
    bool done = true;
    for (std::size_t i = 0; i < states.size(); ++i) {
      done = done && (states[i] == kCommitted || (states[i] == kWaiting && is_unknown(i)));
    }
    for (std::size_t i = 0; !done && i < states.size(); ++i) {
      auto next = states;
      if (states[i] == kWaiting && may_begin(i, states, store)) {
        next[i] = kRunning;
        done = search(next, store);
      } else if (states[i] == kRunning) {
        next[i] = kCommitted;
        auto after = store;
        execute(i, after);
        done = search(next, after);
      }
    }
    return done;
  }

  IsolationRules rules_;
  std::vector<Records> transactions_;
  std::set<std::pair<std::string, Store>> tried_;
};

// Changes one result in a way that no store with snapshots would.
void corrupt(Records& records, bool registers, Prng& prng) {
  auto& target = records[prng.below(records.size())];
  const auto other = records[prng.below(records.size())];
  if (prng.chance(1, 4)) {
    for (auto& record : records) {
      record.ended = record.exec == other.exec ? Ended::kFailed : record.ended;
    }
  } else if (target.op == HistoryOp::kGet && other.value) {
    const auto old = target.value.value_or("");
    const std::array values = {*other.value, old + *other.value, *other.value + old};
    target.value = values[registers ? 0 : prng.below(values.size())];
  }
}

Records random_records(bool registers, Prng& prng) {
  const auto between = [&prng](std::uint32_t low, std::uint32_t high) {
    return low + static_cast<std::uint32_t>(prng.below(high - low + 1));
  };
  auto records = simulate({.transactions = between(4, 7),
                           .clients = between(2, 5),
                           .keys = between(2, 3),
                           .registers = registers,
                           .snapshots = prng.chance(3, 4),
                           .unknown_percent = 10,
                           .fault_percent = between(1, 4) * 20},
                          prng.next());
  if (prng.chance(1, 3)) {
    corrupt(records, registers, prng);
  }
  return records;
}

// Concurrent transactions that read some keys and blindly write others, so that the reads leave
// most of the write order open.
Records blind_writes(bool registers, Prng& prng) {
  constexpr std::uint32_t kKeys = 6;
  Records records;
  std::map<std::string, std::vector<std::string>> written;
  for (std::uint32_t i = 0; i < 6; ++i) {
    const auto first_key = prng.below(kKeys);
    for (std::uint32_t step = 0; step < 3; ++step) {
      auto& record = records.emplace_back();
      record.exec = record.client = i;
      record.key = fmt::to_string((first_key + step * (i % 2 + 1)) % kKeys);
      record.op = HistoryOp::kGet;
      if (step > 0) {
        record.op = registers ? HistoryOp::kPut : HistoryOp::kAppend;
        record.value = written[record.key].emplace_back(fmt::to_string(i));
      }
    }
  }
  for (auto& record : records) {
    const auto& values = written[record.key];
    if (record.op == HistoryOp::kGet && registers && !values.empty()) {
      record.value = values[prng.below(values.size())];
    }
  }
  return records;
}

History history_of(const Records& records) {
  History history;
  for (const auto& record : records) {
    history.add(record);
  }
  return history;
}

struct Level {
  ModelKind model;
  IsolationRules rules;
};
constexpr std::array<Level, 4> kLevels = {{
    {ModelKind::kStrictSerializable, {.real_time = true}},
    {ModelKind::kSequential, {.sessions = true}},
    {ModelKind::kSerializable, {}},
    {ModelKind::kSnapshotIsolation, {.snapshots = true}},
}};

void expect_closed_cycles(const Anomaly& anomaly, const IsolationRules& rules) {
  for (const auto& cycle : anomaly.cycles) {
    for (std::size_t i = 0; i < cycle.size(); ++i) {
      const auto& next = cycle[(i + 1) % cycle.size()];
      EXPECT_EQ(cycle[i].to, next.from);
      EXPECT_NE(next.from, next.to);
      EXPECT_TRUE(rules.real_time || next.kind != DependencyKind::kRealTime);
      EXPECT_FALSE(rules.snapshots && anomaly.type != "lost-update" &&
                   cycle[i].kind == DependencyKind::kReadWrite && next.kind == cycle[i].kind);
    }
  }
}

void expect_agreement(bool registers) {
  const int kCases = test_size(1000, 10'000);
  Prng prng(registers ? 2 : 1);
  std::array<int, kLevels.size()> violations{};
  std::map<std::string, int> types;
  for (int i = 0; i < kCases; ++i) {
    const auto records = random_records(registers, prng);
    const auto history = history_of(records);
    for (std::size_t level = 0; level < kLevels.size(); ++level) {
      const auto& [model, rules] = kLevels[level];
      const auto expected = BruteForce(records, rules).allows() ? Answer::kOk : Answer::kViolation;
      const auto verdict = check_dependencies(history, transactions_of(history), rules, {});
      ASSERT_EQ(verdict.answer, expected) << "case " << i << ", level " << level << "\n"
                                          << show(history) << explain_text(history, verdict);
      if (model != ModelKind::kSequential) {
        ASSERT_EQ(judge(history, {model, 0}, {}).answer, expected) << "case " << i;
      }
      expect_closed_cycles(verdict.anomaly, rules);
      violations[level] += expected == Answer::kViolation ? 1 : 0;
      ++types[verdict.anomaly.type];
    }
  }
  fmt::print("violations of {}: {}\n", kCases, fmt::join(violations, " "));
  for (const auto& [type, count] : types) {
    fmt::print("  {} {}\n", type, count);
  }
  for (std::size_t level = 0; level < kLevels.size(); ++level) {
    EXPECT_GT(violations[level], kCases / 6);
    EXPECT_LT(violations[level], kCases * 4 / 5);
    if (level > 0) {  // the histories tell each level from the next stronger one
      EXPECT_GT(violations[level - 1], violations[level] + kCases / 200);
    }
  }
}

TEST(IsolationRandom, ListAppendAgreesWithBruteForce) { expect_agreement(false); }

TEST(IsolationRandom, RegistersAgreeWithBruteForce) { expect_agreement(true); }

TEST(IsolationRandom, TheSearchForAWriteOrderAgreesWithBruteForce) {
  const int kCases = test_size(400, 2000);
  Prng prng(5);
  int refuted_by_search = 0;
  for (int i = 0; i < kCases; ++i) {
    const auto records = blind_writes(i % 2 == 0, prng);
    const auto history = history_of(records);
    for (const auto& [model, rules] : {kLevels[2], kLevels[3]}) {
      const auto verdict = judge(history, {model, 0}, {});
      ASSERT_EQ(verdict.answer,
                BruteForce(records, rules).allows() ? Answer::kOk : Answer::kViolation)
          << "case " << i << "\n"
          << show(history);
      expect_closed_cycles(verdict.anomaly, rules);
      refuted_by_search += verdict.anomaly.type == "no-write-order" ? 1 : 0;
    }
  }
  fmt::print("refuted by the search: {}\n", refuted_by_search);
  EXPECT_GT(refuted_by_search, kCases / 20);
}

TEST(IsolationRandom, RepeatedValuesNeverGetAWrongVerdict) {
  Prng prng(3);
  for (int i = 0; i < 500; ++i) {
    auto records = random_records(true, prng);
    for (auto& record : records) {
      record.value =
          record.value ? std::optional(fmt::to_string(std::stoi(*record.value) % 2)) : std::nullopt;
    }
    for (const auto& [model, rules] : {kLevels[0], kLevels[2], kLevels[3]}) {
      const auto answer = judge(history_of(records), {model, 0}, {}).answer;
      if (answer != Answer::kUnknown || !rules.snapshots) {
        ASSERT_EQ(answer, BruteForce(records, rules).allows() ? Answer::kOk : Answer::kViolation)
            << "case " << i;
      }
    }
  }
}

// Without usable times, the search for a write order has to take decisions back.
TEST(IsolationRandom, ValidHistoriesAreProvenWhateverTheirTimes) {
  Prng prng(4);
  for (int i = 0; i < 100; ++i) {
    const bool snapshots = i % 2 == 0;
    auto records = simulate(
        {.transactions = 60, .clients = 5, .keys = 6, .registers = true, .snapshots = snapshots},
        i);
    std::map<std::uint64_t, std::int64_t> times;
    for (auto& record : records) {
      record.start_ns = record.end_ns = times.emplace(*record.exec, prng.below(1000)).first->second;
    }
    const auto model = snapshots ? ModelKind::kSnapshotIsolation : ModelKind::kSerializable;
    ASSERT_EQ(judge(history_of(records), {model, 0}, {}).answer, Answer::kOk) << "case " << i;
  }
}

TEST(IsolationRandom, ManyConcurrentClientsAreDecided) {
  for (const bool registers : {false, true}) {
    const auto history = history_of(simulate({.transactions = 2000,
                                              .clients = 40,
                                              .keys = 10,
                                              .registers = registers,
                                              .unknown_percent = 5},
                                             1));
    for (const auto& level : kLevels) {
      EXPECT_EQ(judge_recording(history, {level.model, 0}, {}).answer, Answer::kOk);
    }
  }
}

}  // namespace
}  // namespace kvorum::check::isolation::random_test
