#include "lab/applications/application.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>

#include "check/test_history.h"
#include "lab/runner/requests.h"
#include "lab/runner/sim_play.h"
#include "lab/runner/step_source.h"
#include "lab/scenario/scenario_words.h"
#include "lab/scenario/variant.h"

namespace kvorum::lab::application_test {
namespace {

using testing::ElementsAre;
using testing::StartsWith;

Result<Scenario> parse_workload(const std::string& fields, const std::string& others = "") {
  return parse_scenario(
      fmt::format(R"({{"workload": {{"clients": 2, "operations": 10, {}}}{}}})", fields, others),
      "s");
}

Scenario scenario_for(const std::string& application, const std::string& others = "") {
  return parse_workload(fmt::format(R"("application": "{}")", application), others).value();
}

// In values, '_' stands for a space.
InvariantResult result_for(const std::string& application, std::string_view operations) {
  RunRecord record;
  record.scenario = scenario_for(application);
  record.history = check::small_records(operations);
  for (auto& operation : record.history) {
    if (operation.value) {
      std::ranges::replace(*operation.value, '_', ' ');
    }
  }
  std::ranges::copy_if(record.history, std::back_inserter(record.rest), &HistoryRecord::final);
  return check_invariant(record).value();
}

std::string outcome(const std::string& application, std::string_view operations) {
  const auto result = result_for(application, operations);
  return fmt::format("{}: {}", to_string(result.state()), result.describe());
}

TEST(InvariantExamples, NameTheKeyAndWhatWasLost) {
  EXPECT_THAT(result_for("counter", "0 incr counter1 +1=1 0-1; 9 get counter1 0 9-9 final")
                  .findings.front()
                  .examples,
              ElementsAre("counter1: ended at 0 after 1 acknowledged increments"));
}

TEST(InvariantExamples, AreLimitedButAllCasesCount) {
  InvariantFinding finding;
  for (std::size_t i = 0; i <= InvariantFinding::kMaxExamples; ++i) {
    finding.add_cases(2, "k", "lost");
  }
  EXPECT_EQ(finding.examples.size(), InvariantFinding::kMaxExamples);
  EXPECT_EQ(finding.count, 2 * InvariantFinding::kMaxExamples + 2);
}

TEST(CounterInvariant, AnIncrementWithAnUnknownOutcomeMayCountOnceOrNotAtAll) {
  const auto with_final = [](int value) {
    return outcome("counter",
                   fmt::format("0 incr counter1 +1=1 0-1; 0 incr counter1 +1= 2-?;"
                               "1 incr counter1 +1= 2-3 err; 9 get counter1 {} 9-9 final",
                               value));
  };
  EXPECT_EQ(with_final(0), "broken: 1 of 1 acknowledged increments are missing from the counters");
  EXPECT_THAT(with_final(1), StartsWith("kept: 0 of 1 "));
  EXPECT_THAT(with_final(2), StartsWith("kept: 0 of 1 "));
  EXPECT_EQ(with_final(3),
            "broken: 1 of 3 counted increments were never sent, or were counted twice");
}

TEST(CounterInvariant, WithoutIncrbyEachWriteIsAnIncrement) {
  EXPECT_EQ(outcome("counter",
                    "0 put counter1 1_0.1 0-1; 0 put counter1 2_0.2 2-3; 1 put counter1 1_1.1 0-1;"
                    "9 get counter1 1_1.1_|_2_0.2 9-9 final"),
            "broken: 1 of 3 acknowledged increments are missing from the counters");
}

TEST(CounterInvariant, ARunWithoutAcknowledgedRequestsProvesNothing) {
  EXPECT_EQ(outcome("counter", "0 incr counter1 +1= 2-?; 9 get counter1 1 9-9 final"),
            "undecided: too few requests succeeded to test the invariant");
}

TEST(LockInvariant, ALockIsHeldUntilItsReleaseIsSent) {
  const std::string end = "9 get lock1 1.1 9-9 final; 9 get lock1:data none 9-9 final";
  EXPECT_EQ(outcome("lock",
                    "0 cas lock1 free>0.1 0-1; 1 cas lock1 free>1.1 2-3;"
                    "0 cas lock1 0.1>free 4-5;" +
                        end),
            "broken: 1 of 2 acquisitions succeeded while another client held the lock");
  EXPECT_THAT(outcome("lock",
                      "0 cas lock1 free>0.1 0-1; 1 cas lock1 free>1.1 2-5;"
                      "0 cas lock1 0.1>free 4-?; 0 cas lock1 free>0.2 6-?;" +
                          end),
              StartsWith("kept: 0 of 2 "));
}

TEST(LockInvariant, AHolderMustSeeAcknowledgedWritesOfEarlierHolders) {
  const auto with_write_until = [](const char* end) {
    return outcome("lock", fmt::format("0 cas lock1 free>0.1 0-1; 0 put lock1:data 0.1 2-{};"
                                       "0 cas lock1 0.1>free 4-5; 1 cas lock1 free>1.1 6-7;"
                                       "1 get lock1:data none 8-9; 9 get lock1 1.1 10-10 final;"
                                       "9 get lock1:data 0.1 10-10 final",
                                       end));
  };
  EXPECT_EQ(with_write_until("3"), "broken: 1 of 1 lock holders missed an earlier holder's write");
  EXPECT_THAT(with_write_until("?"), StartsWith("kept: "));
}

TEST(LockInvariant, TheFinalStateFollowsFromTheRequests) {
  const auto ending = [](const char* release, const char* lock, const char* data) {
    return outcome("lock", fmt::format("0 cas lock1 free>0.1 0-1; 0 put lock1:data 0.1 2-3;"
                                       "0 cas lock1 0.1>free 4-{}; 9 get lock1 {} 9-9 final;"
                                       "9 get lock1:data {} 9-9 final",
                                       release, lock, data));
  };
  for (const auto& [release, lock] :
       {std::pair("5", "free"), {"?", "free"}, {"?", "0.1"}, {"5 err", "0.1"}}) {
    EXPECT_THAT(ending(release, lock, "0.1"), StartsWith("kept: ")) << release << " " << lock;
  }
  for (const auto& [release, lock] : {std::pair("5", "0.1"), {"5 err", "free"}, {"5", "7.7"}}) {
    EXPECT_THAT(ending(release, lock, "0.1"), StartsWith("broken: 1 of 1 locks ended in a state"))
        << release << " " << lock;
  }
  EXPECT_EQ(ending("5", "free", "none"),
            "broken: 1 of 1 protected keys ended without their last write");
}

TEST(CartInvariant, OnlyAcknowledgedItemsCanVanish) {
  EXPECT_EQ(outcome("cart",
                    "0 put cart1 a 0-1; 0 put cart1 a_b 2-3; 0 put cart1 a_b_c 4-?;"
                    "0 put cart1 a_d 6-7; 9 get cart1 a_d 9-9 final"),
            "broken: 1 of 3 items vanished from carts");
}

TEST(CartInvariant, AnItemThatALateWriteMayHaveRemovedIsNotHeldAgainstTheLevel) {
  EXPECT_EQ(outcome("cart", "0 put cart1 a 0-?; 0 put cart1 b 2-3; 9 get cart1 a 9-9 final"),
            "undecided: 0 of 1 items vanished from carts; not counted: 1 that a write with an "
            "unknown outcome may explain");
  EXPECT_THAT(outcome("cart", "0 put cart1 b 0-1; 0 put cart1 a 2-?; 9 get cart1 a 9-9 final"),
              StartsWith("broken: 1 of 1 "))
      << "the write was based on a stale read";
  EXPECT_THAT(outcome("cart",
                      "0 put cart1 a 0-?; 0 put cart1 a_b 2-3; 0 put cart1 a_c 4-5;"
                      "9 get cart1 a_c 9-9 final"),
              StartsWith("broken: 1 of 2 "))
      << "the write had taken effect before";
}

TEST(CartInvariant, AnAddWithAnUnknownOutcomeExplainsNoLoss) {
  EXPECT_EQ(
      outcome("cart", "0 append cart1 a, 0-?; 0 append cart1 b, 2-3; 9 get cart1 a, 9-9 final"),
      "broken: 1 of 1 items vanished from carts");
}

TEST(CartInvariant, SiblingsAreMerged) {
  EXPECT_EQ(outcome("cart", "0 put cart1 a 0-1; 1 put cart1 b 0-1; 9 get cart1 a_|_b 9-9 final"),
            "kept: 0 of 2 items vanished from carts");
}

TEST(BankInvariant, OverdraftsAndUnexplainedBalancesBreakIt) {
  const auto with_balances = [](int first, int second) {
    return outcome("bank", fmt::format("0 incr bank1 +-60=40 0-1; 0 incr bank2 +60= 2-?;"
                                       "9 get bank1 {} 9-9 final; 9 get bank2 {} 9-9 final",
                                       first, second));
  };
  EXPECT_EQ(with_balances(40, 100), "kept: 0 of 1 transfers overdrew an account");
  EXPECT_EQ(with_balances(40, 160), "kept: 0 of 1 transfers overdrew an account");
  EXPECT_THAT(with_balances(100, 160), StartsWith("broken: 1 of 2 accounts ended with a balance"));
  EXPECT_THAT(with_balances(40, 220), StartsWith("broken: 1 of 2 accounts ended with a balance"));
  EXPECT_EQ(outcome("bank",
                    "0 incr bank1 +-60=40 0-1; 0 incr bank1 +-60=-20 2-3;"
                    "9 get bank1 -20 9-9 final; 9 get bank2 100 9-9 final"),
            "broken: 1 of 2 transfers overdrew an account; 1 of 2 accounts ended below zero");
}

TEST(BankInvariant, AnOverdraftCountsEvenIfNoReplyShowsIt) {
  const auto with_credit = [](const char* times, int balance) {
    return outcome("bank", fmt::format("0 incr bank1 +-60=40 0-1; 0 incr bank1 +-60=40 2-4;"
                                       "1 incr bank1 +50= {}; 9 get bank1 {} 9-9 final;"
                                       "9 get bank2 100 9-9 final",
                                       times, balance));
  };
  EXPECT_EQ(with_credit("3-?", 30), "kept: 0 of 2 transfers overdrew an account");
  EXPECT_EQ(with_credit("5-?", 30), "broken: 1 of 2 transfers overdrew an account");
  EXPECT_EQ(with_credit("3-?", -20), "broken: 1 of 2 accounts ended below zero");
  EXPECT_THAT(with_credit("3-4 err", -20), StartsWith("broken: 1 of 2 transfers overdrew"));
}

TEST(PostInvariant, TheLatestPostMustRemain) {
  const auto ending = [](const char* post) {
    return outcome("post", fmt::format("0 put post1 a 0-1; 0 put post1 b 2-3; 0 get post1 b 4-5;"
                                       "0 put post1 c 6-?; 0 put post1 d 7-8 err;"
                                       "9 get post1 {} 9-9 final; 9 get post2 - 9-9 final",
                                       post));
  };
  for (const auto* post : {"b", "c"}) {
    EXPECT_THAT(ending(post), StartsWith("kept: ")) << post;
  }
  for (const auto* post : {"a", "d", "-"}) {
    EXPECT_EQ(ending(post), "broken: 1 of 2 authors' latest posts were missing in the end") << post;
  }
}

TEST(PostInvariant, AnOlderPostWithAnUnknownOutcomeMayBeTheLatest) {
  const std::string rest =
      "0 put post1 b 2-3; 0 get post1 a 4-5; 9 get post1 b 9-9 final; 9 get post2 - 9-9 final";
  EXPECT_EQ(outcome("post", "0 put post1 a 0-1;" + rest),
            "broken: 1 of 1 posts were missing when their authors read them");
  EXPECT_THAT(outcome("post", "0 put post1 a 0-?;" + rest), StartsWith("kept: "));
}

// The first client of a workload, with the test in place of the cluster.
class Conversation {
 public:
  explicit Conversation(const std::string& application)
      : scenario_(scenario_for(application)),
        client_(cast_of(scenario_, 1).front()),
        steps_(scenario_, client_, 1) {}

  // Ends the previous request in this way, and returns the next one.
  Operation after(Ended ended, const std::optional<std::string>& value = {}) {
    HistoryRecord last;
    last.ended = ended;
    last.value = value;
    auto step = steps_.next(last).value();
    while (!std::holds_alternative<Operation>(step)) {
      step = steps_.next(last).value();
    }
    return std::get<Operation>(step);
  }

 private:
  Scenario scenario_;
  ScenarioClient client_;
  StepSource steps_;
};

TEST(ApplicationClients, ALockThatWasAcquiredWithAnUnknownOutcomeIsReleased) {
  Conversation lock("lock");
  EXPECT_EQ(lock.after(Ended::kOk).value, "0.1");
  EXPECT_EQ(lock.after(Ended::kUnknown).op, HistoryOp::kGet);
  EXPECT_EQ(lock.after(Ended::kOk, "free").value, "0.2");
  EXPECT_EQ(lock.after(Ended::kFailed).op, HistoryOp::kGet);
  const auto release = lock.after(Ended::kOk, "0.1");
  EXPECT_EQ(release.expect, "0.1");
  EXPECT_EQ(release.value, "free");
}

TEST(ApplicationClients, MoneyOfADebitWithAnUnknownOutcomeIsNotSpentAgain) {
  Conversation bank("bank");
  EXPECT_EQ(bank.after(Ended::kOk).op, HistoryOp::kGet);
  EXPECT_EQ(bank.after(Ended::kOk, "1").by, -1);
  EXPECT_EQ(bank.after(Ended::kUnknown).op, HistoryOp::kGet) << "no credit";
  EXPECT_EQ(bank.after(Ended::kOk, "1").op, HistoryOp::kGet) << "no debit";
  EXPECT_EQ(bank.after(Ended::kOk, "2").by, -1);
}

InvariantResult simulate(const std::string& application, const char* variant,
                         const std::string& others) {
  const auto scenario = apply_variant(scenario_for(application, others), *parse_variant(variant));
  return check_invariant(play_simulated(scenario.value(), {}).value()).value();
}

TEST(Applications, LinearizableKeepsEveryInvariantWhenTheLeaderCrashes) {
  for (const auto& name : words_of("application")) {
    const auto result = simulate(
        std::string(name.word), "linearizable",
        R"(, "delays": [{"ms": 5}], "faults": [{"at_ms": 50, "do": "kill", "node": "leader"}])");
    EXPECT_EQ(result.state(), InvariantState::kKept) << name.word << ": " << result.describe();
  }
}

TEST(Applications, ASessionKeepsWhatEventualBreaks) {
  for (const auto* name : {"cart", "post"}) {
    const auto* slow = R"(, "delays": [{"ms": 20}])";
    EXPECT_EQ(simulate(name, "eventual", slow).state(), InvariantState::kBroken) << name;
    EXPECT_EQ(simulate(name, "session", slow).state(), InvariantState::kKept) << name;
  }
}

TEST(Applications, ALevelThatRefusesTheCommandsIsReportedAsSuch) {
  EXPECT_EQ(simulate("bank", "causal", "").describe(), "the keyspace refuses INCRBY");
  EXPECT_EQ(simulate("lock", "quorum", "").describe(), "the keyspace refuses KV.CAS");
}

TEST(ApplicationScenario, HasDefaultKeysAndExpectsTheInvariant) {
  const auto bank = scenario_for("bank");
  EXPECT_THAT(bank.load->keys, ElementsAre("bank1", "bank2"));
  EXPECT_EQ(bank.initial.at("bank2"), "100");
  EXPECT_EQ(bank.expect.invariant, true);
  EXPECT_TRUE(bank.until_quiet);
  EXPECT_THAT(scenario_for("counter").load->keys, ElementsAre("counter1"));
  EXPECT_EQ(scenario_for("cart", R"(, "expect": {"invariant": false})").expect.invariant, false);
}

TEST(ApplicationScenario, BadInputIsRejected) {
  const auto error = [](const std::string& fields, const std::string& others = "") {
    const auto scenario = parse_workload(fields, others);
    return scenario ? "none" : scenario.error().detail;
  };
  EXPECT_EQ(error(R"("application": "cartt")"),
            "workload.application: 'cartt' is not a valid application; did you mean 'cart'?");
  EXPECT_THAT(error(R"("application": "bank", "keys": 1)"), StartsWith("workload.keys: "));
  EXPECT_THAT(error(R"("application": "cart", "read_percent": 1)"),
              StartsWith("workload.read_percent: "));
  EXPECT_EQ(error(R"("application": "lock")", R"(, "initial": {"lock1:data": 1})"),
            "initial: the key 'lock1:data' belongs to the workload's application");
  EXPECT_THAT(error(R"("application": "cart")",
                    R"(, "clients": [{"requests": [{"type": "delete", "key": "cart2"}]}])"),
              StartsWith("clients[0].requests[0].key: "));
  EXPECT_THAT(error(R"("keys": 1)", R"(, "expect": {"invariant": true})"),
              StartsWith("expect.invariant: "));
  const auto huge = parse_scenario(
      R"({"workload": {"application": "cart", "clients": 1, "operations": 1001}})", "s");
  EXPECT_THAT(huge.error().detail, StartsWith("workload.operations: must be at most 1000"));
}

}  // namespace
}  // namespace kvorum::lab::application_test
