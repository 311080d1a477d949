// Read committed and transactional causal consistency against brute force, which tries every commit
// order and shares no code with the checks.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "base/prng.h"
#include "check/judge.h"
#include "check/report/report.h"
#include "check/test_history.h"
#include "check/test_weak.h"

namespace kvorum::check::isolation::weak_levels_test {
namespace {

using testing::HasSubstr;
using Records = std::vector<HistoryRecord>;
using Transactions = std::vector<Records>;
using Store = std::map<std::string, std::optional<std::string>>;

void execute(const HistoryRecord& op, Store& store) {
  if (op.op != HistoryOp::kGet) {
    auto& value = store[op.key];
    value = op.op == HistoryOp::kPut ? *op.value : value.value_or("") + *op.value;
  }
}

// Each get sees any committed state, until its transaction writes the key.
bool reads_committed(const Transactions& order) {
  std::vector<Store> states(1);
  for (const auto& transaction : order) {
    auto own = states.back();
    for (const auto& op : transaction) {
      execute(op, own);
      const bool written = own[op.key] != states.back()[op.key];
      const auto matches = [&op](Store& state) { return state[op.key] == op.value; };
      if (op.op == HistoryOp::kGet &&
          !(written ? matches(own) : std::ranges::any_of(states, matches))) {
        return false;
      }
    }
    states.push_back(own);
  }
  return true;
}

bool sees_exactly(const Transactions& order, std::size_t reader, unsigned past) {
  Store store;
  for (std::size_t i = 0; i < reader; ++i) {
    for (const auto& op : (past >> i & 1U) != 0 ? order[i] : Records()) {
      execute(op, store);
    }
  }
  return std::ranges::all_of(order[reader], [&store](const HistoryRecord& op) {
    execute(op, store);
    return op.op != HistoryOp::kGet || store[op.key] == op.value;
  });
}

// Tries every transitive visibility relation within the order that includes the sessions.
bool is_causal(const Transactions& order, std::vector<unsigned> pasts = {}) {
  const auto reader = pasts.size();
  if (reader == order.size()) {
    return true;
  }
  pasts.push_back(0);
  for (unsigned past = 0; past < 1U << reader; ++past) {
    bool closed = true;
    for (std::size_t i = 0; i < order.size(); ++i) {
      const bool session = order[i][0].client == order[reader][0].client &&
                           order[i][0].start_ns < order[reader][0].start_ns;
      closed = closed && ((past >> i & 1U) != 0 ? (pasts[i] & ~past) == 0 : !session);
    }
    pasts.back() = past;
    if (closed && sees_exactly(order, reader, past) && is_causal(order, pasts)) {
      return true;
    }
  }
  return false;
}

// Transactions of unknown outcome only write, and are the last ones of their clients.
template <class Allows>
bool some_order(Transactions all, Allows allows, std::size_t decided = 0) {
  if (decided < all.size()) {
    const auto ended = all[decided][0].ended;
    if (ended != Ended::kFailed && some_order(all, allows, decided + 1)) {
      return true;
    }
    all.erase(all.begin() + static_cast<std::ptrdiff_t>(decided));
    return ended != Ended::kOk && some_order(all, allows, decided);
  }
  const auto earlier = [](const Records& a, const Records& b) { return a[0].exec < b[0].exec; };
  do {
    if (allows(all)) {
      return true;
    }
  } while (std::next_permutation(all.begin(), all.end(), earlier));
  return false;
}

// A store whose reads sometimes see an earlier state, or a state with a gap.
Transactions random_transactions(bool registers, Prng& prng) {
  Transactions all;
  std::vector<Store> states(1);
  for (std::uint32_t i = 0; i < 4; ++i) {
    HistoryRecord op;
    op.exec = i;
    op.start_ns = op.end_ns = i;
    op.ended = prng.chance(1, 12)   ? Ended::kFailed
               : prng.chance(1, 12) ? Ended::kUnknown
                                    : Ended::kOk;
    op.client = op.ended == Ended::kUnknown ? 9 + i : static_cast<std::uint32_t>(prng.below(3));
    auto own = prng.chance(1, 4) ? states[prng.below(states.size())] : states.back();
    auto& transaction = all.emplace_back();
    for (int step = 0; step < 3; ++step) {
      op.key = prng.chance(1, 2) ? "x" : "y";
      op.op = registers ? HistoryOp::kPut : HistoryOp::kAppend;
      op.value = fmt::format("{}{},", i, step);
      if (op.ended == Ended::kOk && prng.chance(3, 5)) {
        op.op = HistoryOp::kGet;
        op.value = (prng.chance(1, 8) ? states[prng.below(states.size())] : own)[op.key];
      }
      execute(op, own);
      transaction.push_back(op);
    }
    states.push_back(own);
  }
  if (auto& op = all[prng.below(all.size())][0]; op.op == HistoryOp::kGet && prng.chance(1, 3)) {
    op.value = states.back()[op.key];
  }
  return all;
}

History history_from(const Transactions& all) {
  History history;
  for (const auto& transaction : all) {
    for (const auto& op : transaction) {
      history.add(op);
    }
  }
  return history;
}

template <class Allows>
void expect_agreement(ModelKind model, Allows allows) {
  constexpr int kCases = 3000;
  Prng prng(7);
  std::map<Answer, int> answers;
  for (int i = 0; i < kCases; ++i) {
    const bool registers = i % 2 == 0;
    const auto all = random_transactions(registers, prng);
    const auto history = history_from(all);
    const auto verdict = judge(history, {model, 0}, {});
    ++answers[verdict.answer];
    if (verdict.answer == Answer::kUnknown) {
      ASSERT_THAT(verdict.detail, HasSubstr("neither is a prefix"));
      continue;
    }
    ASSERT_EQ(verdict.answer, some_order(all, allows) ? Answer::kOk : Answer::kViolation)
        << "case " << i << "\n"
        << listed(history) << explain_text(history, verdict);
  }
  EXPECT_GT(answers[Answer::kOk], kCases / 5);
  EXPECT_GT(answers[Answer::kViolation], kCases / 5);
  EXPECT_LT(answers[Answer::kUnknown], kCases / 20);
}

TEST(WeakIsolation, ReadCommittedAgreesWithBruteForce) {
  expect_agreement(ModelKind::kReadCommitted, reads_committed);
}

TEST(WeakIsolation, TransactionalCausalAgreesWithBruteForce) {
  expect_agreement(ModelKind::kTransactionalCausal,
                   [](const Transactions& order) { return is_causal(order); });
}

// The answers of repeatable-read, snapshot-isolation, transactional-causal and read-committed.
std::string answers_for(const char* text) {
  std::string out;
  for (const char* model : {"repeatable read", "si", "tcc", "read_committed"}) {
    out += to_string(judge_recording(small_history(text), *parse_model(model), {}).answer)[0];
  }
  return out;
}

TEST(WeakIsolation, EachLevelAllowsAnAnomalyThatTheNextStrongerOneForbids) {
  EXPECT_EQ(answers_for("0 get x - 0-1 exec=0; 0 put y 1 0-1 exec=0;"
                        "1 get y - 0-1 exec=0; 1 put x 1 0-1 exec=0"),
            "vooo");  // write skew
  EXPECT_EQ(answers_for("0 get x - 0-1 exec=0; 0 put x 1 0-1 exec=0;"
                        "1 get x - 0-1 exec=0; 1 put x 2 0-1 exec=0"),
            "vvoo");  // lost update
  EXPECT_EQ(answers_for("0 put x 1 0-1 exec=0; 0 put y 1 0-1 exec=0;"
                        "1 get x - 0-1 exec=0; 1 get y 1 0-1 exec=0"),
            "vvvo");  // read skew
  EXPECT_EQ(answers_for("0 put x 1 0-1 exec=0; 0 put x 2 0-1 exec=0; 1 get x 1 0-1"),
            "vvvv");  // intermediate read
}

// The clients run at different speeds, and only the order within each client is recorded.
TEST(WeakIsolation, ALargeHistoryWithoutTimesIsProven) {
  constexpr std::uint32_t kClients = 12;
  Prng prng(1);
  History history;
  Store store;
  std::map<std::uint32_t, std::int64_t> rounds;
  for (std::uint32_t i = 0; i < 3000; ++i) {
    HistoryRecord op;
    op.client = static_cast<std::uint32_t>(std::min(prng.below(kClients), prng.below(kClients)));
    op.exec = i;
    op.start_ns = op.end_ns = rounds[op.client]++;
    for (int step = 0; step < 8; ++step) {
      op.key = fmt::to_string(prng.below(3000));
      op.op = prng.chance(1, 2) ? HistoryOp::kPut : HistoryOp::kGet;
      op.value = op.op == HistoryOp::kPut ? fmt::format("{}.{}", i, step) : store[op.key];
      execute(op, store);
      history.add(op);
    }
  }
  const Budget budget(std::chrono::seconds(120), std::size_t{1} << 30);
  for (const auto model : {ModelKind::kSnapshotIsolation, ModelKind::kSerializable}) {
    EXPECT_EQ(judge(history, {model, 0}, budget).answer, Answer::kOk);
  }
}

TEST(WeakIsolation, TheReportMarksTheCycleInLongTransactionsAndNamesTheClients) {
  std::string text = "7 get x - 0-1 exec=0; 7 put y 1 0-1 exec=0; 7 get z - 0-1 exec=0;";
  text += "8 get y - 0-1 exec=0;";
  for (int i = 0; i < 300; ++i) {
    text += fmt::format("8 get k{} - 0-1 exec=0;", i);
  }
  const auto history = small_history(text + "8 put x 1 0-1 exec=0");
  const auto verdict = judge(history, {ModelKind::kSerializable, 0}, {});
  EXPECT_THAT(verdict.anomaly.marked, testing::ElementsAre(0, 1, 3, 304));
  EXPECT_THAT(verdict.sentence, HasSubstr("(T1 is by client 7 and T2 is by client 8)"));
  const auto report = explain_text(history, verdict);
  EXPECT_THAT(report, HasSubstr(">>get x = absent<<; >>put y = 1<<; get z = absent\n"));
  EXPECT_THAT(report, HasSubstr(">>get y = absent<<; (300 other operations); >>put x = 1<<\n"));
}

}  // namespace
}  // namespace kvorum::check::isolation::weak_levels_test
