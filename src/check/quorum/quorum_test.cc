#include "check/quorum/quorum.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>

#include "base/prng.h"
#include "check/input/load.h"
#include "check/judge.h"
#include "check/test_history.h"
#include "check/test_weak.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::check::quorum_test {
namespace {

using testing::HasSubstr;

constexpr Model kQuorum{ModelKind::kQuorum, 0};
constexpr Model kLevels{ModelKind::kLevels, 0};

Answer answer(const History& history, const Model& model) {
  const auto verdict = judge(history, model, {});
  if (verdict.answer == Answer::kViolation) {
    expect_proof(history, verdict, model);
  }
  return verdict.answer;
}
Answer levels(const std::string& text) { return answer(small_history(text), kLevels); }

History with_rule(const char* text, Conflict conflict) {
  auto history = small_history(text);
  for (auto& op : history.operations) {
    op.quorum = {.n = 3, .replicas = 2, .conflict = conflict};
  }
  return history;
}

TEST(Quorum, AReadMustSeeAWriteOnlyIfTheirQuorumsOverlap) {
  const auto missed = [](const char* write, const char* read) {
    return levels(fmt::format("0 put x 1 0-1 level={}; 1 get x - 2-3 level={}", write, read));
  };
  EXPECT_EQ(missed("quorum", "quorum"), Answer::kViolation);
  EXPECT_EQ(missed("w=2", "r=2"), Answer::kViolation);
  EXPECT_EQ(missed("all", "one"), Answer::kViolation);
  EXPECT_EQ(missed("eventual", "all"), Answer::kViolation);
  EXPECT_EQ(missed("quorum", "one"), Answer::kOk);
  EXPECT_EQ(missed("one", "quorum"), Answer::kOk);
  EXPECT_EQ(missed("w=2,sloppy", "all"), Answer::kOk);
  EXPECT_EQ(missed("all", "r=2,sloppy"), Answer::kOk);
}

TEST(Quorum, AllowsWhatLastWriterWinsAllows) {
  // The second writer has a slow clock.
  EXPECT_EQ(answer(small_history("0 put x 1 0-1; 1 put x 2 2-3; 2 get x 1 4-5"), kQuorum),
            Answer::kOk);
  // A write of unknown outcome appears much later.
  EXPECT_EQ(answer(small_history("0 put x 1 0-?; 1 get x - 2-3; 1 get x 1 90-91"), kQuorum),
            Answer::kOk);
  EXPECT_EQ(answer(small_history("0 put x 1 0-1; 1 delete x 2-?; 2 get x - 4-5"), kQuorum),
            Answer::kOk);
  // With w=3,r=1, reads may go back during a write.
  EXPECT_EQ(levels("0 put x 1 0-9 level=all; 1 get x 1 2-3 level=one; 1 get x - 4-5 level=one"),
            Answer::kOk);
}

TEST(Quorum, ReadsAgreeOnOneWinner) {
  const auto history = small_history(
      "0 put x 0 0-1; 1 get x 0 2-3; 0 put x 1 4-5; 1 put x 2 6-7; 2 get x 1 8-9; 2 get x 2 10-11");
  const auto verdict = check_quorum(history, {});
  EXPECT_THAT(verdict.core, testing::ElementsAre(2, 3, 4, 5));
  EXPECT_THAT(verdict.sentence, HasSubstr("(R + W > N, 2 + 2 > 3)"));
  EXPECT_EQ(answer(small_history("0 put x 1 0-?; 1 get x 1 2-3; 2 get x - 4-5"), kQuorum),
            Answer::kViolation);
}

TEST(Quorum, NoLevelReturnsAValueThatNobodyWrote) {
  EXPECT_EQ(levels("0 put x 1 0-1 level=eventual; 1 get x 7 2-3 level=one"), Answer::kViolation);
  EXPECT_EQ(levels("0 put x 1 0-1 err level=eventual; 1 get x 1 2-3 level=one"),
            Answer::kViolation);
  EXPECT_EQ(levels("0 put x 1 4-5 level=eventual; 1 get x 1 2-3 level=one"), Answer::kViolation);
}

TEST(Quorum, AWriteThatMayBeLostBindsOnlyEarlierReads) {
  auto history =
      small_history("0 put x 1 0-1 level=quorum; 1 get x - 5-6 level=quorum; 2 get x - 9-9 final");
  history.operations[0].quorum = {.n = 3, .replicas = 2, .lost_ns = 6};
  EXPECT_EQ(answer(history, kLevels), Answer::kOk);
  history.operations[0].quorum.lost_ns = 7;
  EXPECT_EQ(answer(history, kLevels), Answer::kViolation);
}

TEST(Quorum, OtherConflictRulesKeepOtherValues) {
  const char* older = "0 put x 1 0-1; 0 put x 2 2-3; 1 get x 1 4-5";
  EXPECT_EQ(answer(with_rule(older, Conflict::kSiblings), kQuorum), Answer::kViolation);
  EXPECT_EQ(answer(with_rule(older, Conflict::kLexical), kQuorum), Answer::kOk);
  EXPECT_EQ(answer(with_rule("0 put x 1 0-1; 1 get x - 4-5", Conflict::kLexical), kQuorum),
            Answer::kViolation);
  const char* deleted = "0 put x 1 0-1; 0 put x 2 2-3; 0 delete x 4-5; 1 get x 1 6-7";
  EXPECT_EQ(answer(with_rule(deleted, Conflict::kSiblings), kQuorum), Answer::kOk);
  auto both = with_rule(older, Conflict::kSiblings);
  both.operations[2].value = both.texts.add("1 | 2");
  EXPECT_EQ(answer(both, kQuorum), Answer::kOk);
}

TEST(SiblingLevels, AValueSurvivesAConcurrentDelete) {
  for (const auto* level : {"causal", "session"}) {
    const auto crossed = fmt::format(
        "0 put x 1 0-1; 1 put x 2 0-1; 0 get x 2 4-5 level={0}; 1 get x 1 4-5 level={0}", level);
    const auto deleted = crossed + "; 2 delete x 2-3; 3 delete x 2-3";
    EXPECT_EQ(answer(with_rule(deleted.c_str(), Conflict::kSiblings), kLevels), Answer::kOk);
    EXPECT_EQ(answer(with_rule(deleted.c_str(), Conflict::kLww), kLevels), Answer::kViolation);
    for (const auto* other : {"", "; 2 delete x 6-7", "; 2 delete y 2-3", "; 2 delete x 2-3 err"}) {
      EXPECT_EQ(answer(with_rule((crossed + other).c_str(), Conflict::kSiblings), kLevels),
                Answer::kViolation)
          << level << other;
    }
  }
}

TEST(SiblingLevels, ACausalReadMustNotReturnWhatItsSessionDeleted) {
  const char* text = "0 put x 1 0-1; 0 delete x 2-3; 0 get x 1 4-5 level=causal";
  EXPECT_EQ(answer(with_rule(text, Conflict::kSiblings), kLevels), Answer::kViolation);
}

TEST(Quorum, TheRecordedCountsSurviveTheFile) {
  auto records = small_records("0 put x 1 0-1 level=w=2; 1 get x - 2-3 level=r=2");
  records[0].quorum = {.n = 5, .replicas = 2, .conflict = Conflict::kLexical, .lost_ns = 8};
  records[1].quorum = {.n = 5, .replicas = 2};
  std::string text;
  for (const auto& record : records) {
    append_json(record, text);
  }
  const auto history = load_text(text, "h").value();
  EXPECT_EQ(history.operations[0].quorum.conflict, Conflict::kLexical);
  EXPECT_EQ(history.operations[0].quorum.lost_ns, 8);
  EXPECT_EQ(answer(history, kLevels), Answer::kOk);  // 2 + 2 > 3, but not > 5
  text.replace(text.find(R"("r":2)"), 5, R"("r":6)");
  EXPECT_EQ(load_text(text, "h").error().detail,
            "h:2: 'quorum' needs 'n' from 1 to 255, and 'r' from 0 to n");
}

TEST(Quorum, AnOrderedKeyspaceServesQuorumReadsAsLinearizable) {
  EXPECT_EQ(levels("0 put x 1 0-1 level=linearizable; 0 put x 2 2-3 level=one;"
                   "1 get x 1 4-5 level=quorum"),
            Answer::kViolation);
  EXPECT_EQ(levels("0 append x a 0-1 level=quorum; 1 get x - 2-3 level=one"), Answer::kOk);
  EXPECT_EQ(answer(small_history("0 append x a 0-1; 1 get x a 2-3"), kQuorum), Answer::kUnknown);
}

TEST(Quorum, AKeyWithoutAnOutcomeLeavesTheVerdictToTheOthers) {
  const auto beside = [](const char* other, const char* read) {
    return levels(
        fmt::format("0 put x 1 0-1 level=quorum; 1 get x {} 2-3 level=quorum;"
                    "2 {} level=linearizable",
                    read, other));
  };
  for (const auto* other : {"cas y 1>2 0-?", "cas y 1>2 0-1 err", "append y a 0-?"}) {
    EXPECT_EQ(beside(other, "1"), Answer::kOk) << other;
    EXPECT_EQ(beside(other, "-"), Answer::kViolation) << other;
  }
  // A failed comparison is an outcome.
  EXPECT_EQ(answer(small_history("0 put x 1 0-1; 1 get x 1 2-3; 2 cas y 1>2 0-1 fail"), kQuorum),
            Answer::kUnknown);
}

TEST(BoundedReads, SeeWhatTheirConnectionHasSeen) {
  const std::string writes = "0 put x 1 0-1 node=1; 0 put x 2 2-3 node=1;";
  const std::string stale = " get x 1 6-7 level=bounded:1s node=";
  const std::string fresh = "1 get x 2 4-5 level=bounded:1s node=2;";
  EXPECT_EQ(levels(writes + "0" + stale + "1"), Answer::kViolation);
  EXPECT_EQ(levels(writes + fresh + "1" + stale + "2"), Answer::kViolation);
  EXPECT_EQ(levels(writes + fresh + "1" + stale + "3"), Answer::kOk);
  EXPECT_EQ(levels(writes + fresh + "2" + stale + "2"), Answer::kOk);
}

// Tries every order of the writes, and for each get every write that it can have returned.
bool brute_force(const History& history) {
  std::vector<Operation> writes;
  std::vector<Operation> gets;
  for (const auto& op : history.operations) {
    if (op.may_write() || op.observes()) {
      (op.is_write() ? writes : gets).push_back(op);
    }
  }
  const auto can_return = [](const Operation& get, const Operation& write) {
    return write.value == get.value && write.start_ns <= get.end_ns;
  };
  const auto must_see = [&](const Operation& get, const Operation& write) {
    const auto overlaps = [&get](const Operation& earlier) {
      return earlier.end_ns < get.start_ns && earlier.quorum.replicas + get.quorum.replicas > 3;
    };
    const auto repaired = [&](const Operation& other) {
      const auto returns = [&](const Operation& one) { return can_return(other, one); };
      return other.quorum.replicas >= 2 && overlaps(other) && other.value != kAbsent &&
             returns(write) && std::ranges::count_if(writes, returns) == 1;
    };
    return get.end_ns < write.quorum.lost_ns &&
           (overlaps(write) || std::ranges::any_of(gets, repaired));
  };
  std::vector<std::size_t> order(writes.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  const auto explained = [&](const Operation& get) {
    bool fits = get.value == kAbsent;
    for (const auto i : order) {
      fits = can_return(get, writes[i]) || (fits && !must_see(get, writes[i]));
    }
    return fits;
  };
  do {
    if (std::ranges::all_of(gets, explained)) {
      return true;
    }
  } while (std::next_permutation(order.begin(), order.end()));
  return false;
}

History random_quorum_history(Prng& prng) {
  const auto below = [&prng](std::uint64_t n) { return static_cast<std::int64_t>(prng.below(n)); };
  History history;
  std::vector<std::optional<std::string>> values = {std::nullopt};
  for (std::uint32_t i = 0; i < 9; ++i) {
    HistoryRecord record;
    record.client = i;
    record.key = "x";
    record.start_ns = std::int64_t{2} * i + below(3);
    record.end_ns = record.start_ns + below(4);
    record.quorum = {.n = 3, .replicas = static_cast<std::uint8_t>(1 + below(3))};
    record.value = values[values.size() - 1 - prng.below(std::min<std::size_t>(values.size(), 3))];
    if (values.size() < 6 && prng.chance(1, 2)) {
      record.value = prng.chance(1, 4) ? record.value : fmt::to_string(i);
      record.op = record.value ? HistoryOp::kPut : HistoryOp::kDelete;
      record.ended = prng.chance(1, 5) ? Ended::kUnknown : Ended::kOk;
      record.quorum.lost_ns = prng.chance(1, 6) ? record.end_ns + below(8) : kNever;
      values.push_back(record.value);
    }
    history.add(record);
  }
  return history;
}

TEST(Quorum, AgreesWithBruteForce) {
  constexpr int kCases = 4000;
  Prng prng(1);
  int violations = 0;
  for (int i = 0; i < kCases; ++i) {
    const auto history = random_quorum_history(prng);
    const bool allowed = brute_force(history);
    ASSERT_EQ(answer(history, kQuorum), allowed ? Answer::kOk : Answer::kViolation)
        << "case " << i << "\n"
        << listed(history);
    violations += allowed ? 0 : 1;
  }
  EXPECT_GT(violations, kCases / 5);
  EXPECT_LT(violations, kCases * 4 / 5);
}

}  // namespace
}  // namespace kvorum::check::quorum_test
