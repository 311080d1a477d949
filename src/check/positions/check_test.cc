#include "check/positions/check.h"

#include <gtest/gtest.h>

#include <array>
#include <set>

#include "base/prng.h"
#include "base/test_size.h"
#include "check/positions/file.h"
#include "check/positions/report.h"

namespace kvorum::check::positions {
namespace {

class Positions : public testing::Test {
 protected:
  // It takes 1 ms, and has a node to itself.
  Request& add(bool is_write, std::string_view level, int start_ms, std::uint64_t position) {
    Group group{.is_write = is_write, .level = parse_level(level).value()};
    group.quorum = is_write ? group.level.w : group.level.r;
    group.replicas = group.quorum > 0 ? 3 : 0;
    return history_.requests.emplace_back(
        Request{.start = start_ms * 1ms,
                .end = (start_ms + 1) * 1ms,
                .key = 7,
                .position = position,
                .partition = history_.partitions.add({.is_leaderless = group.is_leaderless()}),
                .recording = history_.recordings.add({NodeId(history_.recordings.size() + 1)}),
                .group = history_.groups.add(group)});
  }
  Request& write(int start_ms, std::uint64_t position, std::string_view level = "linearizable") {
    return add(true, level, start_ms, position);
  }
  Request& read(int start_ms, std::uint64_t position, std::string_view level) {
    return add(false, level, start_ms, position);
  }
  Answer answer() const { return check(history_).answer; }
  Tally total() const { return check(history_).total; }

  History history_;
};

TEST_F(Positions, IsUnknownWithoutAComparablePair) {
  EXPECT_EQ(answer(), Answer::kUnknown);
  write(0, 5);
  read(1, 4, "lease");  // the intervals touch
  read(10, 4, "prefix");
  read(10, 4, "sequential");
  EXPECT_EQ(answer(), Answer::kUnknown);
  read(10, 5, "lease");
  EXPECT_EQ(answer(), Answer::kOk);
}

TEST_F(Positions, BoundedReadMayMissOnlyRecentRequests) {
  write(0, 5);
  read(101, 4, "bounded:100ms");
  EXPECT_EQ(total().violations, 0U);
  read(102, 4, "bounded:100ms");
  EXPECT_EQ(total().violations, 1U);
}

TEST_F(Positions, ReadIsStaleOnlyIfItsKeyChangedUpToAnEarlierRequest) {
  write(0, 5);
  write(20, 6);
  write(30, 7);
  write(60, 8);
  read(50, 4, "prefix");
  history_.changes = {{0, 7, 4}, {0, 9, 5}, {0, 7, 8}};
  EXPECT_EQ(total().stale, 0U);
  history_.changes.insert({0, 7, 7});
  EXPECT_EQ(total().max_age, 19ms);
  history_.changes.insert({0, 0, 6});  // a flush
  EXPECT_EQ(total().max_age, 29ms);
  EXPECT_EQ(total().stale, 1U);
  EXPECT_EQ(answer(), Answer::kOk);
}

TEST_F(Positions, EstimatesMakeOnlyWeakReadsStale) {
  write(0, 5).end_slack_us = 900;
  history_.changes.insert({0, 7, 5});
  read(0, 4, "linearizable").start_slack_us = 500;
  EXPECT_EQ(total().stale, 0U);
  read(0, 4, "sequential").start_slack_us = 500;
  EXPECT_EQ(total().stale, 1U);
  EXPECT_EQ(total().violations, 0U);
}

TEST_F(Positions, QuorumViolationNeedsAWitness) {
  write(10, 200, "w=2");
  read(20, 100, "r=1");
  read(20, 100, "r=2");
  EXPECT_EQ(answer(), Answer::kUnknown);
  EXPECT_EQ(check(history_).unwitnessed, 1U);
  EXPECT_EQ(total().stale, 1U);
  write(0, 100, "w=1");
  EXPECT_EQ(total().violations, 1U);
  EXPECT_EQ(check(history_).unwitnessed, 0U);
}

TEST_F(Positions, ARequestWithSeveralKeysCountsOnce) {
  write(0, 5);
  history_.changes = {{0, 8, 5}, {0, 9, 5}};
  auto& first = read(10, 4, "lease");
  first.has_several_keys = true;
  for (const auto key : {8U, 9U}) {
    history_.requests.emplace_back(first).key = key;
  }
  EXPECT_EQ(total().checked, 2U);
  EXPECT_EQ(total().stale, 1U);
  EXPECT_EQ(check(history_).violations.size(), 1U);
}

TEST_F(Positions, TheStalenessOfAReadWithoutAKeyIsUnchecked) {
  read(0, 4, "prefix").key = 0;
  read(0, 4, "linearizable").key = 0;
  EXPECT_EQ(total().stale_unchecked, 1U);
}

TEST_F(Positions, AMissIsStaleUnlessADeletionOrExpiryExplainsItAndNeverAViolation) {
  read(0, 0, "r=2").is_miss = true;
  auto& set = write(10, 200, "w=2");
  read(20, 0, "r=1").is_miss = true;
  read(200, 0, "r=2").is_miss = true;
  EXPECT_EQ(total().stale, 2U);
  EXPECT_EQ(total().violations, 0U);
  set.lifetime_ms = 100;
  EXPECT_EQ(total().stale, 1U);
  set.lifetime_ms = -1;
  write(19, 300, "w=1").lifetime_ms = 0;
  EXPECT_EQ(total().stale, 0U);
}

TEST_F(Positions, AMergedReadIsStaleIfItLacksTheWriteOfAnyReplica) {
  write(0, 0, "w=1").is_merged = true;
  write(0, 0, "w=1").is_merged = true;
  read(10, 0, "r=1").is_merged = true;
  history_.dots = {{0, {{1, 5}}}, {1, {{2, 7}}}, {2, {{1, 5}, {2, 7}}}};
  EXPECT_EQ(total().stale, 0U);
  history_.dots[2] = {{1, 9}, {2, 6}};
  EXPECT_EQ(total().stale, 1U);
}

TEST_F(Positions, MergedRequestsAreNotCheckedAndHaveNoCountOfLostWrites) {
  write(0, 0, "w=2").is_merged = true;
  read(10, 0, "r=2").is_merged = true;
  history_.dots = {{0, {{1, 5}}}};
  EXPECT_EQ(total().checked, 0U);
  const auto text = report_text(history_, check(history_));
  EXPECT_TRUE(text.starts_with("unknown: 2 requests with conflict=merge")) << text;
  EXPECT_NE(text.find("1 (100.0%)"), std::string::npos);
  EXPECT_EQ(report_json(history_, check(history_)).find("lost_writes"), std::string::npos);
}

TEST_F(Positions, AKeyThatIsWrittenWithAContextIsUnchecked) {
  write(0, 100, "w=2");
  write(10, 200, "w=2");
  read(20, 100, "r=2");
  EXPECT_EQ(answer(), Answer::kViolation);
  history_.context_keys = {7};
  EXPECT_EQ(answer(), Answer::kUnknown);
  EXPECT_EQ(check(history_).with_context, 3U);
}

// Replicas 1 and 2 coordinate concurrent writes, and a read returns the one that should have lost.
TEST_F(Positions, AReadIsUncheckedIfItsVersionVectorShowsAnUnrecordedContextWrite) {
  write(0, 100, "w=2");
  write(10, 200, "w=2");
  read(20, 100, "r=2");
  const auto answer_with = [this](const std::vector<AuditDot>& seen) {
    history_.dots = {{0, {{1, 5}}}, {1, {{2, 7}, {3, 2}}}, {2, seen}};
    return answer();
  };
  // The read has not seen the second write.
  EXPECT_EQ(answer_with({{1, 5}, {2, 6}, {3, 4}}), Answer::kViolation);
  // It has, and there is no third write that could have superseded it.
  EXPECT_EQ(answer_with({{1, 5}, {2, 7}, {3, 2}}), Answer::kViolation);
  // Any replica may have coordinated the third write.
  EXPECT_EQ(answer_with({{1, 5}, {1, 6}, {2, 7}, {3, 2}}), Answer::kUnknown);
  EXPECT_EQ(answer_with({{1, 5}, {2, 8}, {3, 2}}), Answer::kUnknown);
  EXPECT_EQ(answer_with({{1, 5}, {2, 7}, {3, 4}}), Answer::kUnknown);
  EXPECT_EQ(check(history_).unwitnessed, 1U);
}

TEST_F(Positions, RecordsWithoutVersionVectorsAreJudgedByTheirWitnessAlone) {
  write(0, 100, "w=2");
  write(10, 200, "w=2");
  read(20, 100, "r=2");
  history_.dots = {{1, {{1, 6}}}, {2, {{1, 5}, {1, 7}}}};
  EXPECT_EQ(answer(), Answer::kUnknown);
  history_.dots = {{1, {{1, 6}}}};
  EXPECT_EQ(answer(), Answer::kViolation);
  history_.dots = {{2, {{1, 5}, {1, 7}}}};
  EXPECT_EQ(answer(), Answer::kViolation);
}

class LostWrites : public Positions {
 protected:
  Request& in_epoch(Request& request, std::uint64_t epoch, std::uint64_t lineage = 1) {
    request.partition = history_.add_partition({epoch, {}, true}, lineage);
    request.is_miss = request.position == 0;
    return request;
  }
  // Also from a saved file.
  std::array<std::uint64_t, 4> losses() const {
    std::string file;
    write_history(history_, [&file](auto piece) { file += piece; });
    const auto saved = parse_history(file, "f").value();
    EXPECT_EQ(report_json(saved, check(saved)), report_json(history_, check(history_)));
    const auto found = check(history_).losses;
    return {found.permitted, found.forbidden, found.suspected, found.unverified};
  }
  using Counts = std::array<std::uint64_t, 4>;
};

TEST_F(LostWrites, AreAViolationOnlyIfTheyWereSyncedAndAnOlderVersionReturned) {
  auto& lost = in_epoch(write(10, 200, "w=2"), 1);
  auto& later = in_epoch(read(20, 0, "r=2"), 2);
  EXPECT_EQ(losses(), (Counts{1, 0, 0, 0}));
  EXPECT_EQ(answer(), Answer::kOk);
  lost.is_synced = true;
  EXPECT_EQ(losses(), (Counts{0, 0, 1, 0}));
  later.position = 100;
  in_epoch(later, 2);
  EXPECT_EQ(answer(), Answer::kOk);
  in_epoch(write(0, 100, "w=2"), 1);
  EXPECT_EQ(losses(), (Counts{0, 1, 0, 0}));
  EXPECT_EQ(answer(), Answer::kViolation);
  in_epoch(read(30, 200, "r=1"), 2);
  EXPECT_EQ(losses(), Counts{});
}

TEST_F(LostWrites, AreAViolationAfterAGapUnlessAThirdWriteMayHaveSupersededThem) {
  in_epoch(write(0, 100, "w=2"), 1);
  in_epoch(write(10, 200, "w=2"), 1).is_synced = true;
  in_epoch(read(20, 100, "r=2"), 2);
  history_.coverage.gaps.push_back({NodeId(1), 12ms, 15ms, "down"});
  history_.dots = {{0, {{1, 5}}}, {1, {{2, 7}}}, {2, {{1, 5}, {3, 4}}}};
  EXPECT_EQ(losses(), (Counts{0, 1, 0, 0}));
  EXPECT_EQ(answer(), Answer::kViolation);
  history_.dots[2] = {{1, 5}, {2, 7}, {3, 4}};
  EXPECT_EQ(losses(), (Counts{0, 0, 1, 0}));
  EXPECT_EQ(answer(), Answer::kOk);
}

TEST_F(LostWrites, AreUncertainIfTheReadFoundNothing) {
  const auto is_uncertain = [this] {
    return report_text(history_, check(history_)).find("unless a deletion") != std::string::npos;
  };
  in_epoch(write(10, 200, "w=2"), 1);
  auto& later = in_epoch(read(20, 0, "r=2"), 2);
  EXPECT_TRUE(is_uncertain());
  later.position = 100;
  in_epoch(later, 2);
  EXPECT_EQ(losses(), (Counts{1, 0, 0, 0}));
  EXPECT_FALSE(is_uncertain());
}

TEST_F(LostWrites, ARecordWithoutALineageSharesThatOfItsEpoch) {
  in_epoch(write(10, 200, "w=2"), 1, 0);
  in_epoch(read(20, 100, "r=1"), 1, 5);
  EXPECT_EQ(total().stale, 1U);
  in_epoch(read(30, 100, "r=2"), 2, 5);
  EXPECT_EQ(losses(), (Counts{1, 0, 0, 0}));
  in_epoch(read(40, 100, "r=2"), 2, 6);  // the records of this epoch disagree
  EXPECT_EQ(losses(), Counts{});
}

TEST_F(LostWrites, ExcludeFlushesExpiryAndReadsOfTooFewReplicas) {
  auto& set = in_epoch(write(10, 200, "w=2"), 1);
  in_epoch(read(20, 0, "r=1"), 2);
  in_epoch(read(20, 0, "r=2"), 3, 2);
  EXPECT_EQ(losses(), Counts{});
  history_.coverage.gaps.push_back({NodeId(1), 12ms, 15ms, "down"});
  EXPECT_EQ(losses(), (Counts{0, 0, 0, 1}));
  in_epoch(read(30, 0, "r=2"), 2);
  EXPECT_EQ(losses(), (Counts{1, 0, 0, 0}));
  set.lifetime_ms = 15;
  EXPECT_EQ(losses(), Counts{});
}

// Small ranges give many ties. The clocks are independent, so that neither hides the other.
History random_audit(Prng& prng) {
  constexpr std::array kOrdered{"linearizable", "lease",       "sequential",
                                "prefix",       "bounded:2ms", "bounded:9ms"};
  constexpr std::array kLeaderless{"quorum", "session", "causal"};
  const auto below = [&prng](int bound) {
    return static_cast<std::uint8_t>(prng.below(static_cast<std::uint64_t>(bound)));
  };
  History history;
  const bool is_leaderless = prng.chance(1, 2);
  for (int left = below(40); left > 0; --left) {
    Group group{.is_write = prng.chance(1, 3)};
    if (is_leaderless) {
      group.level = parse_level(kLeaderless[below(3)]).value();
      group.replicas = prng.chance(1, 8) ? 4 : 3;
      group.quorum = below(4);
    } else if (!group.is_write) {
      group.level = parse_level(kOrdered[below(6)]).value();
    }
    auto& request = history.requests.emplace_back();
    request.start = below(20) * 1ms;
    request.end = request.start + below(8) * 1ms;
    request.start_event = below(20);
    request.end_event = request.start_event + below(8);
    request.session = below(3);
    request.key = prng.chance(1, 6) ? 2 : 1;
    request.position = below(8);
    request.tiebreak = below(group.is_write && !is_leaderless ? 2 : 1);
    request.partition =
        history.partitions.add({below(9) / 8U, PartitionId(below(9) / 8U), is_leaderless});
    request.recording = history.recordings.add({NodeId(below(2)), below(4) / 3U});
    request.group = history.groups.add(group);
  }
  return history;
}

// The rules as the reference states them, for one pair.
struct AllPairs {
  const History& history;

  const Group& group(const Request& request) const { return history.groups[request.group]; }

  bool comparable(const Request& a, const Request& b) const {
    return a.partition == b.partition && (!group(a).is_leaderless() || a.key == b.key);
  }
  static bool counted_before(const Request& a, const Request& b) {
    return a.recording == b.recording && a.end_event < b.start_event;
  }
  static bool before(const Request& a, const Request& b) {
    return a.end < b.start || counted_before(a, b);
  }

  bool relates(Rule rule, const Request& a, const Request& b) const {
    const auto& first = group(a);
    const auto& second = group(b);
    const auto kind = second.level.kind;
    const auto weak = second.is_leaderless() ? LevelKind::kQuorum : LevelKind::kPrefix;
    switch (rule) {
      case Rule::kRealTime:
        return before(a, b) && (kind == LevelKind::kLinearizable || kind == LevelKind::kLease);
      case Rule::kBounded:
        return kind == LevelKind::kBounded && b.start - a.end > second.level.bound_ms * 1ms;
      case Rule::kSession:
        return counted_before(a, b) && a.session != 0 && a.session == b.session &&
               first.level.kind != LevelKind::kPrefix && kind != weak;
      case Rule::kQuorum:
        return before(a, b) && first.is_write && !second.is_write &&
               first.replicas == second.replicas && first.quorum + second.quorum > first.replicas;
      case Rule::kDurability:  // these audits have no lineages
        break;
    }
    return false;
  }

  bool is_behind(const Request& a, const Request& b) const {
    const bool by_version = group(a).is_write && group(b).is_write;
    return b.position < a.position ||
           (by_version && b.position == a.position && b.tiebreak < a.tiebreak);
  }

  bool is_proven(const Request& a, const Request& b) const {
    const auto same = [this](const Request& x, const Request& y) {
      return comparable(x, y) && x.position == y.position;
    };
    const auto is_witnessed_write = [&](const Request& write) {
      return group(write).is_write && same(write, a) &&
             std::ranges::any_of(history.requests, [&](const Request& witness) {
               return same(witness, b) && before(witness, write);
             });
    };
    return !group(b).is_leaderless() || group(b).is_write ||
           std::ranges::any_of(history.requests, is_witnessed_write);
  }

  enum Result { kAlone, kCompared, kUnwitnessed, kViolation };

  Result of_pair(Rule rule, const Request& a, const Request& b) const {
    if (!comparable(a, b) || !relates(rule, a, b)) {
      return kAlone;
    }
    return !is_behind(a, b) ? kCompared : is_proven(a, b) ? kViolation : kUnwitnessed;
  }

  Result of(const Request& b) const {
    auto result = kAlone;
    for (const auto& a : history.requests) {
      for (const auto rule : {Rule::kRealTime, Rule::kBounded, Rule::kSession, Rule::kQuorum}) {
        result = std::max(result, of_pair(rule, a, b));
      }
    }
    return result;
  }
};

std::set<std::uint32_t> violators(const Findings& findings) {
  std::set<std::uint32_t> ids;
  for (const auto& violation : findings.violations) {
    ids.insert(violation.later);
  }
  return ids;
}

TEST(PositionsRandom, AgreesWithACheckOfAllPairs) {
  std::set<Rule> broken;
  for (unsigned seed = 0; seed < test_size(1000U, 20'000U); ++seed) {
    SCOPED_TRACE(seed);
    Prng prng(seed);
    const auto history = random_audit(prng);
    const auto findings = check(history);
    const AllPairs pairs{history};
    std::array<std::set<std::uint32_t>, 4> ids;
    for (std::uint32_t id = 0; id < history.requests.size(); ++id) {
      ids[pairs.of(history.requests[id])].insert(id);
    }
    ASSERT_EQ(violators(findings), ids[AllPairs::kViolation]);
    ASSERT_EQ(findings.unwitnessed, ids[AllPairs::kUnwitnessed].size());
    ASSERT_EQ(findings.total.compared - findings.total.violations, ids[AllPairs::kCompared].size());
    ASSERT_EQ(findings.total.checked - findings.total.compared, ids[AllPairs::kAlone].size());
    for (const auto& [earlier, later, rule] : findings.violations) {
      ASSERT_EQ(pairs.of_pair(rule, history.requests[earlier], history.requests[later]),
                AllPairs::kViolation);
      broken.insert(rule);
    }
  }
  EXPECT_EQ(broken.size(), 4U);
}

TEST(PositionsRandom, RemovingRecordsAddsNoViolation) {
  for (unsigned seed = 0; seed < test_size(200U, 10'000U); ++seed) {
    Prng prng(seed);
    auto history = random_audit(prng);
    auto before = violators(check(history));
    while (!history.requests.empty()) {
      history.requests.pop_back();  // they are in random order
      auto after = violators(check(history));
      ASSERT_TRUE(std::ranges::includes(before, after)) << "seed " << seed;
      before = std::move(after);
    }
  }
}

// Half of the requests are on one leaderless key, and every read after the first is a violation.
TEST(PositionsRandom, ChecksALargeAudit) {
  const auto count = test_size(20'000U, 400'000U);
  Prng prng(1);
  History history;
  for (std::uint32_t i = 0; i < count; ++i) {
    Group group{.is_write = i % 2 == 0};
    if (i % 4 >= 2) {
      group = {"", "", group.is_write, {.kind = LevelKind::kQuorum}, 2, 3};
    }
    history.requests.push_back(
        {.start = i * 1ms,
         .end = i * 1ms,
         .start_event = i,
         .end_event = i,
         .session = prng.below(100),
         .key = 1,
         .position = group.is_write ? i / 4 : 0,
         .partition = history.partitions.add({.is_leaderless = group.is_leaderless()}),
         .recording = history.recordings.add({NodeId(i % 3)}),
         .group = history.groups.add(group)});
  }
  EXPECT_EQ(check(history).total.violations, count / 2 - 2);
}

}  // namespace
}  // namespace kvorum::check::positions
