// Transactions take effect at one moment: what their keys tell together, and the search against one
// that tries every order.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "base/prng.h"
#include "base/test_size.h"
#include "check/judge.h"
#include "check/test_brute.h"
#include "check/test_history.h"

namespace kvorum::check::transactions_test {
namespace {

Answer answer(std::string_view text) { return judge_linearizable(small_history(text), {}).answer; }

TEST(Transactions, AreSeenAsAWholeOrNotAtAll) {
  const std::string writes = "0 put a 1 0-9 exec=1; 0 put b 1 0-9 exec=1;";
  EXPECT_EQ(answer(writes + "1 get a 1 2-3 exec=1; 1 get b 1 2-3 exec=1"), Answer::kOk);
  EXPECT_EQ(answer(writes + "1 get a - 2-3 exec=1; 1 get b - 2-3 exec=1"), Answer::kOk);
  EXPECT_EQ(answer(writes + "1 get a 1 2-3 exec=1; 1 get b - 2-3 exec=1"), Answer::kViolation);
  EXPECT_EQ(answer(writes + "1 get a 1 2-3; 1 get b - 4-5"), Answer::kViolation);
  EXPECT_EQ(answer(writes + "1 get a - 2-3; 1 get b 1 4-5"), Answer::kOk);
  EXPECT_EQ(answer("0 put a 1 0-9; 0 put b 1 0-9; 1 get a 1 2-3; 1 get b - 4-5"), Answer::kOk);
}

TEST(Transactions, OfOneKeyLoseNoUpdate) {
  EXPECT_EQ(answer("0 get n - 0-9 exec=1; 0 put n 1 0-9 exec=1;"
                   "1 get n - 0-9 exec=1; 1 put n 2 0-9 exec=1"),
            Answer::kViolation);
  EXPECT_EQ(answer("0 get n - 0-9 exec=1; 0 put n 1 0-9 exec=1;"
                   "1 get n 1 0-9 exec=1; 1 put n 2 0-9 exec=1"),
            Answer::kOk);
}

TEST(Transactions, OfUnknownOutcomeHappenWhollyOrNever) {
  const std::string writes = "0 put a 1 0-? exec=1; 0 put b 1 0-? exec=1;";
  EXPECT_EQ(answer(writes + "1 get a - 2-3; 1 get b - 4-5"), Answer::kOk);
  EXPECT_EQ(answer(writes + "1 get a - 2-3; 1 get b 1 4-5; 1 get a 1 6-7"), Answer::kOk);
  EXPECT_EQ(answer(writes + "1 get b 1 4-5; 1 get a - 6-7"), Answer::kViolation);
}

TEST(Transactions, AViolationNamesWhatContradicts) {
  const auto history = small_history(
      "0 put a 1 0-9 exec=7; 0 put b 1 0-9 exec=7; 2 put c 1 0-9; 1 get a 1 2-3; 3 get b - 4-5;"
      "2 get c 1 20-21; 3 get a 1 22-23");
  const auto verdict = judge_linearizable(history, {});
  EXPECT_EQ(verdict.answer, Answer::kViolation);
  EXPECT_EQ(verdict.core, (std::vector<std::uint32_t>{0, 1, 3, 4}));
  EXPECT_EQ(describe(history, history.operations[0]),
            "client 0 put a = 1 [0 ms, 9 ns] in transaction 7");
}

TEST(Transactions, TheSearchStopsAtItsBudget) {
  std::string text;
  for (int i = 0; i < 40; ++i) {  // nobody can tell in which order they were
    text += fmt::format("{0} append a x 0-99 exec=1; {0} append b x 0-99 exec=1;", i);
  }
  const auto history = small_history(text + "50 get a y 100-101; 50 get b xx 102-103");
  EXPECT_NE(judge_linearizable(history, Budget(std::chrono::milliseconds(50), 1 << 20)).answer,
            Answer::kOk);
}

// Puts, gets and compares of three keys, most of them in transactions, which now and then take
// effect at two moments.
class Maker {
 public:
  explicit Maker(std::uint64_t seed) : prng_(seed) {}

  History make() {
    std::vector<Plan> plans;
    const auto steps = 2 + prng_.below(4);
    for (std::uint32_t client = 0; client < steps; ++client) {
      const auto start = static_cast<std::int64_t>(prng_.below(12));
      const auto end = start + static_cast<std::int64_t>(prng_.below(8));
      const bool unknown = prng_.chance(1, 8);
      const auto moment = [&] {
        return start + static_cast<std::int64_t>(prng_.below(end - start + 1));
      };
      const auto at = moment();
      const bool torn = prng_.chance(1, 6);
      for (auto parts = 1 + prng_.below(3); parts > 0; --parts) {
        HistoryRecord record;
        record.client = client;
        record.exec = 1;
        record.key = std::string(1, "abc"[prng_.below(3)]);
        record.op = prng_.chance(1, 2) ? HistoryOp::kGet : HistoryOp::kPut;
        record.start_ns = start;
        record.end_ns = end;
        record.ended = unknown ? Ended::kUnknown : Ended::kOk;
        plans.push_back({record, torn ? moment() : at});
      }
    }
    return run(std::move(plans));
  }

 private:
  struct Plan {
    HistoryRecord record;
    std::int64_t moment;
  };

  History run(std::vector<Plan> plans) {
    std::vector<std::size_t> order;
    for (std::size_t i = 0; i < plans.size(); ++i) {
      order.push_back(i);
    }
    std::stable_sort(order.begin(), order.end(),
                     [&](auto a, auto b) { return plans[a].moment < plans[b].moment; });
    std::map<std::string, std::optional<std::string>> held;
    const bool happens = prng_.chance(1, 2);  // what is of unknown outcome
    for (const auto i : order) {
      auto& record = plans[i].record;
      auto& value = held[record.key];
      if (record.op == HistoryOp::kGet) {
        record.value = value;
        continue;
      }
      record.value = std::to_string(prng_.below(3));
      value = record.ended == Ended::kOk || happens ? record.value : value;
    }
    History history;
    for (const auto& plan : plans) {
      history.add(plan.record);
    }
    return history;
  }

  Prng prng_;
};

// Every order of whole transactions; each client has one.
bool any_order(const History& history, const std::vector<std::uint32_t>& left,
               const std::map<Text, Text>& held) {
  const auto ops_of = [&](std::uint32_t client) {
    std::vector<const Operation*> ops;
    for (const auto& op : history.operations) {
      if (op.client == client) {
        ops.push_back(&op);
      }
    }
    return ops;
  };
  const auto is_unknown = [&](auto client) {
    return ops_of(client).front()->ended == Ended::kUnknown;
  };
  if (std::all_of(left.begin(), left.end(), is_unknown)) {
    return true;
  }
  for (std::size_t i = 0; i < left.size(); ++i) {
    const auto ops = ops_of(left[i]);
    bool fits = std::none_of(left.begin(), left.end(), [&](auto other) {
      return !is_unknown(other) && ops_of(other).front()->end_ns < ops.front()->start_ns;
    });
    auto then = held;
    for (const auto* op : ops) {
      if (op->op == HistoryOp::kPut) {
        then[op->key] = op->value;
      } else {
        fits = fits && (is_unknown(left[i]) || then[op->key] == op->value);
      }
    }
    auto rest = left;
    rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(i));
    if (fits && any_order(history, rest, then)) {
      return true;
    }
  }
  return false;
}

TEST(Transactions, TheJudgeAgreesWithOneThatTriesEveryOrder) {
  const int kCases = test_size(1000, 20000);
  Maker maker(1);
  int violations = 0;
  for (int i = 0; i < kCases; ++i) {
    const auto history = maker.make();
    std::vector<std::uint32_t> all;
    for (std::uint32_t client = 0; client < history.clients.size(); ++client) {
      all.push_back(client);
    }
    const bool good = any_order(history, all, {});
    ASSERT_EQ(judge_linearizable(history, {}).answer, good ? Answer::kOk : Answer::kViolation)
        << "case " << i << "\n"
        << show(history);
    violations += good ? 0 : 1;
  }
  EXPECT_GT(violations, kCases / 50);
  EXPECT_LT(violations, kCases / 2);
}

}  // namespace
}  // namespace kvorum::check::transactions_test
