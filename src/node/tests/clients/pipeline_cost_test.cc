// The round trips and syncs of a pipeline that alternates between two kinds of command.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <ostream>
#include <string>
#include <vector>

#include "node/tests/placement_fixture.h"

namespace kvorum::node::pipeline_cost_test {

// A set of keyspaces.
enum Spaces : unsigned {
  kUnplaced = 1,
  kPlaced = 2,
  kLww = 4,
  kMerge = 8,
  kOrdered = kUnplaced | kPlaced,
  kLeaderless = kLww | kMerge,
  kAll = kOrdered | kLeaderless,
};

enum class Origin : std::uint8_t { kLeader, kFollower, kNoReplica };

struct Kind {
  ByteView name;
  Spaces spaces;
  // {0} is new for each command, {1} is the same for both commands of a pair, and {2} is the
  // keyspace.
  std::vector<ByteView> commands;
  bool is_cheap = false;  // even one at a time, they need not take a round trip each
};

const std::array kKinds = {
    Kind{"read", kAll, {"GET k{0}"}},
    Kind{"write", kAll, {"SET k{0} v"}},
    Kind{"shared read", kAll, {"GET s{1}"}},
    Kind{"shared write", kAll, {"SET s{1} v"}},
    Kind{"session", kLeaderless, {"KV.AT session SET k{0} v"}, true},
    Kind{"transaction", Spaces(kOrdered | kMerge), {"MULTI", "INCR k{0}", "EXEC"}},
    Kind{"watch", kOrdered, {"WATCH k{0}"}},
    Kind{"script", kOrdered, {"EVAL return(redis.call('incr',KEYS[1])) 1 k{0}"}},
    Kind{"pop", kOrdered, {"BLPOP jobs 0"}},
    Kind{"listing", kAll, {"KEYS none"}},
    Kind{"passive",
         kAll,
         {"PING", "ECHO e", "TIME", "UNWATCH", "CLIENT SETNAME n{0}", "CLIENT GETNAME",
          "CLIENT INFO", "CLIENT TRACKINGINFO", "CLIENT NO-TOUCH OFF", "ACL WHOAMI", "READONLY",
          "SELECT {2}", "KV.LEVEL default"},
         true},
    Kind{"publish", kAll, {"PUBLISH news m"}},
    Kind{"subscribe", kAll, {"SUBSCRIBE c{0}"}, true},
    Kind{"unsubscribe", kAll, {"UNSUBSCRIBE own{0}"}, true},
    Kind{"node", kAll, {"MODULE LIST"}, true},
    Kind{"setting", kAll, {"HELLO 3"}, true},
};

// The pairs that must wait. All others overlap.
struct Wait {
  std::vector<ByteView> one;
  std::vector<ByteView> other;  // empty: any kind
  Spaces spaces;
  ByteView reason;
  bool only_without_replica = false;
};

const std::vector<ByteView> kData = {"read", "write", "transaction", "script"};

const std::array kWaits = {
    Wait{{"setting"}, {}, kAll, "it changes how the commands behind it are parsed"},
    Wait{{"node"}, {}, kAll, "it may report or change what the commands around it do"},
    Wait{{"subscribe", "unsubscribe"}, kData, kAll, "in RESP2, it decides what is allowed next"},
    Wait{{"subscribe", "unsubscribe"}, {"publish"}, kAll, "the same"},
    Wait{{"subscribe", "unsubscribe", "pop"}, {"watch"}, kOrdered, "as for other reads"},
    Wait{{"watch"}, {"write", "script", "publish"}, kOrdered, "WATCH cannot run inside an entry"},
    Wait{{"watch"}, {"transaction"}, kOrdered, "EXEC carries the versions that WATCH has found"},
    Wait{{"listing"}, {}, kAll, "it takes several iterations, and must see no later write"},
    Wait{{"pop"}, kData, kOrdered, "only its commit shows whether it blocks what is behind it"},
    Wait{{"pop"}, {"passive", "publish", "subscribe", "unsubscribe"}, kOrdered, "the same"},
    Wait{{"pop"}, {"pop"}, kOrdered, "a lane has one blocking command at a time", true},
    Wait{{"publish"}, kData, kPlaced, "a later message could overtake one that a leader relays"},
    Wait{{"publish"}, kData, kLeaderless, "no log orders the message between the commands"},
    Wait{{"session"}, {}, kLeaderless, "it depends on the results of all earlier commands"},
    Wait{{"shared read"}, {"shared write"}, kLeaderless, "the read must see only earlier writes"},
    Wait{{"shared read"}, {"shared read"}, kLeaderless, "they may reach different nodes", true},
    Wait{{"shared write"}, {"shared write"}, kLeaderless, "the same", true},
};

struct Site {
  Spaces space;
  Origin origin;
  int round_trips;  // at most, for a pipeline that overlaps
  const char* name;
};

void PrintTo(const Site& site, std::ostream* out) { *out << site.name; }

class PipelineCost : public PlacementFixture, public testing::WithParamInterface<Site> {
 protected:
  static constexpr int kPairs = 8;
  static constexpr int kMaxSyncs = 4;
  // A ReadIndex round in each partition, and the last command's counts.
  static constexpr int kSubscriptionRoundTrips = 3;
  static constexpr Duration kRoundTrip = 100ms;

  struct Cost {
    std::int64_t round_trips = 0;
    std::int64_t syncs = 0;
  };

  void SetUp() override {
    const auto& site = GetParam();
    start(4, [](Options& options) { options.main.partitions = 1; });
    if (site.space == kPlaced) {
      place();
    } else if (site.space != kUnplaced) {
      keyspace_ = "free";
      ASSERT_EQ(cluster->ask(1, fmt::format("KV.KEYSPACE CREATE free leaderless n=3 partitions=1 "
                                            "level=quorum durability=fsync conflict={}",
                                            site.space == kLww ? "lww" : "merge")),
                "OK");
    }
    for (const auto from : nodes) {
      for (const auto to : nodes) {
        cluster->delays[{NodeId(from), NodeId(to)}] = kRoundTrip / 2;
      }
    }
    cluster->run_for(3s);  // the nodes measure the distances
    choose_nodes();
    // Reads wait while a leaderless replica prepares its first write.
    ASSERT_EQ(TestClient(*cluster, origin_, keyspace_).ask("SET first v"), "OK");
    if ((site.space & kOrdered) != 0) {  // a partition's first WATCH needs an entry
      ASSERT_EQ(TestClient(*cluster, origin_, keyspace_).ask("WATCH first"), "OK");
    }
    ASSERT_THAT(TestClient(*cluster, origin_ % 4 + 1, "0").ask("SUBSCRIBE news"),
                testing::HasSubstr("subscribe"));
  }

  void choose_nodes() {
    const auto& site = GetParam();
    if ((site.space & kOrdered) != 0) {
      replica_ = leader(1);
      const auto replicas = holders(1);
      origin_ = site.origin == Origin::kLeader     ? replica_
                : site.origin == Origin::kFollower ? replicas[replicas[0] == replica_ ? 1 : 0]
                                                   : outsider(1);
      return;
    }
    for (const auto at : nodes) {
      TestClient reader(*cluster, at, keyspace_);
      const auto began = cluster->now().mono;
      ASSERT_EQ(reader.ask("KV.AT eventual GET k"), "nil");
      const bool has_replica = cluster->now().mono - began < kRoundTrip;
      replica_ = has_replica ? at : replica_;
      origin_ = has_replica == (site.origin != Origin::kNoReplica) ? at : origin_;
    }
  }

  std::int64_t syncs() {
    const auto info = cluster->ask(replica_, "INFO stats");
    const ByteView field = "disk_syncs:";
    return std::stoll(info.substr(info.find(field) + field.size()));
  }

  Cost measure(const Kind& first, const Kind& second) {
    TestClient client(*cluster, origin_, keyspace_);
    client.ask("HELLO 3");
    std::vector<std::string> lines;
    std::string jobs = "RPUSH jobs";
    std::string own = "SUBSCRIBE";
    for (int pair = 0; pair < kPairs; ++pair) {
      const auto shared = ++number_;
      for (const auto* const kind : {&first, &second}) {
        const auto unique = ++number_;
        for (const auto command : kind->commands) {
          lines.push_back(fmt::format(fmt::runtime(command), unique, shared, keyspace_));
        }
        jobs += kind->name == "pop" ? " job" : "";
        own += kind->name == "unsubscribe" ? fmt::format(" own{}", unique) : "";
      }
    }
    for (const auto& line : {jobs, own}) {
      if (words(line).size() > 2) {
        client.send(line);
        cluster->run_for(5 * kRoundTrip);
      }
    }
    const auto syncs_before = syncs();
    const auto began = cluster->now().mono;
    const auto replies = client.packet(lines);
    const Cost cost{(cluster->now().mono - began) / kRoundTrip, syncs() - syncs_before};
    EXPECT_THAT(replies, testing::AllOf(testing::SizeIs(lines.size()),
                                        testing::Each(testing::Not(testing::StartsWith("-")))));
    cluster->node(origin_).node->disconnect(client.conn());
    cluster->run_for(kRoundTrip);
    return cost;
  }

  static const Wait* wait_of(const Kind& first, const Kind& second) {
    const auto matches = [](const Wait& wait, const Kind& one, const Kind& other) {
      return std::ranges::count(wait.one, one.name) > 0 &&
             (wait.other.empty() || std::ranges::count(wait.other, other.name) > 0);
    };
    const auto found = std::ranges::find_if(kWaits, [&](const Wait& wait) {
      return (wait.spaces & GetParam().space) != 0 &&
             (!wait.only_without_replica || GetParam().origin == Origin::kNoReplica) &&
             (matches(wait, first, second) || matches(wait, second, first));
    });
    return found != kWaits.end() ? &*found : nullptr;
  }

  void check(const Kind& first, const Kind& second) {
    SCOPED_TRACE(fmt::format("{} and {}", first.name, second.name));
    const auto cost = measure(first, second);
    const auto* const wait = wait_of(first, second);
    if (wait == nullptr) {
      const bool subscribes =
          first.name.ends_with("subscribe") || second.name.ends_with("subscribe");
      EXPECT_LE(cost.round_trips, subscribes ? kSubscriptionRoundTrips : GetParam().round_trips);
      EXPECT_LE(cost.syncs, kMaxSyncs);
    } else if (!first.is_cheap || !second.is_cheap) {
      EXPECT_GE(cost.round_trips, kPairs - 1) << "they overlap, although " << wait->reason;
    }
  }

 private:
  std::string keyspace_ = "0";
  std::uint32_t origin_ = 0;
  std::uint32_t replica_ = 0;  // whose syncs count
  int number_ = 0;
};

TEST_P(PipelineCost, EachPairOverlapsOrHasAReasonToWait) {
  for (const auto* first = kKinds.begin(); first != kKinds.end(); ++first) {
    for (const auto* second = first; second != kKinds.end(); ++second) {
      if ((first->spaces & second->spaces & GetParam().space) != 0 &&
          first->name.starts_with("shared") == second->name.starts_with("shared")) {
        check(*first, *second);
      }
    }
  }
}

// A leaderless keyspace has no leader. With conflict=merge, a write at quorum reads first.
INSTANTIATE_TEST_SUITE_P(Sites, PipelineCost,
                         testing::Values(Site{kUnplaced, Origin::kLeader, 1, "Leader"},
                                         Site{kUnplaced, Origin::kFollower, 2, "Follower"},
                                         Site{kPlaced, Origin::kLeader, 1, "PlacedLeader"},
                                         Site{kPlaced, Origin::kFollower, 2, "PlacedFollower"},
                                         Site{kPlaced, Origin::kNoReplica, 2, "PlacedNoReplica"},
                                         Site{kLww, Origin::kFollower, 1, "LwwReplica"},
                                         Site{kLww, Origin::kNoReplica, 2, "LwwNoReplica"},
                                         Site{kMerge, Origin::kFollower, 2, "MergeReplica"},
                                         Site{kMerge, Origin::kNoReplica, 3, "MergeNoReplica"}),
                         testing::PrintToStringParamName());

}  // namespace kvorum::node::pipeline_cost_test
