// Each anomaly, the levels that it violates, and its explanation.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "check/initial.h"
#include "check/input/load.h"
#include "check/isolation/test_store.h"
#include "check/judge.h"
#include "check/report/report.h"
#include "check/test_history.h"

namespace kvorum::check::isolation::anomaly_test {
namespace {

using testing::HasSubstr;

struct Completion {
  std::string value;
  std::string type = "ok";
};

// All transactions are concurrent. The invocation of the n-th one is on line n.
History concurrent(const std::vector<Completion>& transactions) {
  std::string text;
  for (const bool invoke : {true, false}) {
    for (std::size_t i = 0; i < transactions.size(); ++i) {
      text += fmt::format("{{:process {} :type :{} :f :txn :value [{}]}}\n", i,
                          invoke ? "invoke" : transactions[i].type, transactions[i].value);
    }
  }
  return load_text(text, "h").value();
}

Verdict checked(const History& history, std::string_view model) {
  return judge_recording(history, parse_model(model).value(), {});
}

// For strict serializability, serializability and snapshot isolation: the anomaly or the answer.
std::string results(const History& history) {
  std::vector<std::string> all;
  for (const auto* model : {"strict-serializable", "serializable", "snapshot-isolation"}) {
    const auto verdict = checked(history, model);
    all.push_back(verdict.anomaly.type.empty() ? to_string(verdict.answer) : verdict.anomaly.type);
  }
  return fmt::format("{}", fmt::join(all, " "));
}

History write_skew() {
  return concurrent({{"[:r x nil] [:append y 1]"}, {"[:r y nil] [:append x 1]"}});
}

TEST(Anomalies, ViolateEveryLevel) {
  const std::vector<std::pair<std::string, std::vector<Completion>>> cases = {
      {"G0",
       {{"[:append x 1] [:append y 1]"},
        {"[:append x 2] [:append y 2]"},
        {"[:r x [1 2]] [:r y [2 1]]"}}},
      {"G1a", {{"[:append x 1] [:append y 1]", "fail"}, {"[:r x [1]] [:r y nil]"}}},
      {"G1a", {{"[:w x 1] [:w y 1]", "fail"}, {"[:r x 1] [:r y nil]"}}},
      {"G1b", {{"[:append x 1] [:append x 2]"}, {"[:r x [1]]"}}},
      {"G1b", {{"[:w x 1] [:w x 2]"}, {"[:r x 1]"}}},
      {"G1c", {{"[:append x 1] [:r y [1]]"}, {"[:append y 1] [:r x [1]]"}}},
      {"G-single", {{"[:append x 1] [:append y 1]"}, {"[:r x [1]] [:r y nil]"}}},
      {"G-single", {{"[:append x 1] [:append y 1]", "info"}, {"[:r x [1]] [:r y nil]"}}},
      {"G-nonadjacent",
       {{"[:w x 1]"}, {"[:w y 1]"}, {"[:r x 1] [:r y nil]"}, {"[:r x nil] [:r y 1]"}}},
      {"lost-update", {{"[:r x nil] [:append x 1]"}, {"[:r x nil] [:append x 2]"}}},
      {"internal", {{"[:append x 1] [:r x nil]"}}},
      {"internal", {{"[:r x [1]] [:append x 1]"}}},
      {"internal", {{"[:w x 1]"}, {"[:r x nil] [:r x 1]"}}},
      {"duplicate-elements", {{"[:append x 1] [:r y nil]"}, {"[:r x [1 1]]"}}},
      {"garbage-read", {{"[:append x 1] [:r y nil]"}, {"[:r x [1 7]]"}}},
      {"torn-write", {{"[:append x 1] [:append x 2]"}, {"[:append x 3]"}, {"[:r x [1 3 2]]"}}},
      {"incompatible-order",
       {{"[:append x 1] [:r y nil]"}, {"[:append x 2]"}, {"[:r x [1 2]]"}, {"[:r x [2]]"}}},
      {"no-write-order", {{"[:w x 1] [:w y 1]"}, {"[:w x 2] [:w y 2]"}, {"[:r x 1] [:r y 2]"}}},
  };
  for (const auto& [type, transactions] : cases) {
    EXPECT_EQ(results(concurrent(transactions)), fmt::format("{0} {0} {0}", type));
  }
}

TEST(Anomalies, ExplanationsNameTransactionsAsTheListingDoes) {
  EXPECT_EQ(checked(concurrent({{"[:w x 1] [:w y 1]", "fail"}, {"[:r x 1]"}}), "si").sentence,
            "aborted read (G1a): T2's (get x = 1) saw T1's (put x = 1), but that transaction failed"
            " (T1 is by client 0 and T2 is by client 1)");
  EXPECT_THAT(checked(concurrent({{"[:w x 1] [:w x 2]"}, {"[:r x 1]"}}), "si").sentence,
              HasSubstr("T2's (get x = 1) saw T1's (put x = 1), but not"));
}

TEST(Anomalies, SnapshotIsolationAllowsWriteSkew) {
  EXPECT_EQ(results(write_skew()), "G2-item G2-item ok");
}

TEST(Anomalies, AppendsThatNoReadSawStillConflict) {
  EXPECT_EQ(results(concurrent({{"[:r x nil] [:append y 1] [:append z 1]"},
                                {"[:r y nil] [:append x 1] [:append z 2]"}})),
            "G2-item G2-item no-write-order");
}

TEST(Anomalies, OnlyStrictSerializabilityForbidsAStaleSnapshot) {
  EXPECT_EQ(results(small_history("0 append x a 0-1 exec=1; 0 append y a 0-1 exec=1;"
                                  "1 get x - 2-3 exec=1; 1 get y - 2-3 exec=1")),
            "G-single-realtime ok ok");
}

TEST(Anomalies, FailedAndUnseenUnknownTransactionsHaveNoEffect) {
  for (const auto* type : {"fail", "info"}) {
    EXPECT_EQ(
        results(concurrent({{"[:r x nil] [:append y 1]"}, {"[:r y [9]] [:append x 1]", type}})),
        "ok ok ok");
  }
}

TEST(Anomalies, AmbiguousReadsProveNoSnapshotIsolation) {
  const auto history =
      concurrent({{"[:r x nil] [:append y 1]"}, {"[:r y nil] [:append x 1] [:append x 1]"}});
  EXPECT_EQ(results(history), "violation violation unknown");
  EXPECT_THAT(checked(history, "si").detail, HasSubstr("key x: an appended value is empty, rep"));
}

TEST(Anomalies, ListsStartFromTheirInitialValue) {
  const std::string text = "0 append x b 0-9 exec=1; 0 get x ab 0-9 exec=1; 1 get x a 0-9";
  EXPECT_EQ(results(small_history("initial x=a;" + text)), "ok ok ok");
  EXPECT_EQ(results(small_history(text)), "garbage-read garbage-read garbage-read");
}

TEST(Anomalies, TheSearchForAWriteOrderStopsAtItsBudget) {
  History history;
  for (const auto& record :
       simulate({.transactions = 500, .clients = 20, .keys = 4, .registers = true}, 1)) {
    history.add(record);
  }
  const auto verdict = judge(history, {ModelKind::kSerializable, 0}, {std::chrono::hours(1), 1});
  EXPECT_EQ(verdict.answer, Answer::kUnknown);
  EXPECT_EQ(verdict.reason, "memory");
}

TEST(Anomalies, EveryReportExplainsTheCycle) {
  const auto history = write_skew();
  const auto verdict = checked(history, "serializable");
  const std::string why = "T1's (get x = absent) did not see T2's (append x + 1,)";
  const auto text = explain_text(history, verdict);
  EXPECT_THAT(text, HasSubstr("write skew (G2-item): the transactions on lines 1 and 2 form"));
  EXPECT_THAT(text, HasSubstr("cycle    T1 -rw-> T2 -rw-> T1\n"));
  EXPECT_THAT(text, HasSubstr("T1 before T2: " + why));
  const auto json =
      R"("anomaly":{"type":"G2-item","transactions":[{"name":"T1","operations":[0,1]},)"
      R"({"name":"T2","operations":[2,3]}],"marked":[0,1,2,3],)"
      R"("cycles":[[{"from":"T1","to":"T2","type":"rw",)"
      R"("key":"x","why":")" +
      why;
  EXPECT_THAT(explain_json(history, verdict), HasSubstr(json));
  EXPECT_THAT(explain_html(history, verdict), HasSubstr(json));
  EXPECT_FALSE(unstated_initial(history, verdict));
}

TEST(WholeTransactions, OnlyReadCommittedHoldsForATornTransaction) {
  const auto history = small_history(
      "0 put a 1 0-9 exec=1; 0 put b 1 0-9 exec=1; 1 get b - 0-9 exec=1; 1 get a 1 0-9 exec=1");
  const auto ranking = judge_all(history, {});
  EXPECT_FALSE(ranking.strongest);
  EXPECT_EQ(strongest_model(history, {}), (Model{ModelKind::kReadCommitted, 0}));
  EXPECT_EQ(checked(history, "sequential").answer, Answer::kViolation);
  EXPECT_EQ(checked(history, "causal").answer, Answer::kViolation);
  for (const auto* model : {"cm", "prefix", "bounded:1s", "bounded:1v", "monotonic-reads"}) {
    EXPECT_EQ(checked(history, model).answer, Answer::kUnknown) << model;
  }
}

TEST(WholeTransactions, AStaleSnapshotSatisfiesTheWeakerModels) {
  const auto history = small_history(
      "0 put a 1 0-1 exec=1; 0 put b 1 0-1 exec=1; 1 get b - 5-6 exec=1; 1 get a - 5-6 exec=1;"
      "2 get a 1 20-21 final; 2 get b 1 22-23 final");
  EXPECT_EQ(strongest_model(history, {}), parse_model("sequential"));
  for (const auto* model : {"causal", "prefix", "bounded:5ns", "durability", "convergence"}) {
    EXPECT_EQ(checked(history, model).answer, Answer::kOk) << model;
  }
  EXPECT_EQ(checked(history, "bounded:1ns").answer, Answer::kViolation);
}

TEST(WholeTransactions, ATornFinalStateDoesNotConverge) {
  const auto history = small_history(
      "0 put a 1 0-? exec=1; 0 put b 1 0-? exec=1; 1 get a - 5-6 final; 1 get b 1 7-8 final");
  EXPECT_EQ(checked(history, "convergence").answer, Answer::kUnknown);
}

TEST(WholeTransactions, AreAlsoCheckedAtTheirLevels) {
  const auto history = small_history(
      "2 get c - 0-1 level=prefix; 0 put a 1 0-9 exec=1; 0 put b 1 0-9 exec=1;"
      "1 get b - 0-9 exec=1 level=sequential; 1 get a 1 0-9 exec=1 level=sequential");
  const auto verdict = checked(history, "levels");
  EXPECT_EQ(verdict.answer, Answer::kViolation);
  EXPECT_EQ(verdict.anomaly.transactions,
            (std::vector<std::vector<std::uint32_t>>{{1, 2}, {3, 4}}));
}

}  // namespace
}  // namespace kvorum::check::isolation::anomaly_test
