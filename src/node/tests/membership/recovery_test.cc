// One run of `kvorum recover` when the surviving logs end in half-done changes.
#include <gmock/gmock.h>

#include "base/sha1.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/control/members/member_plan.h"
#include "node/control/members/recovery_plan.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::recovery_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr PartitionId kMain{1};
constexpr const char* kLibrary =
    "#!lua name=lib\nredis.register_function('f', function() return 7 end)";

class HalfDone : public testing::Test {
 protected:
  HalfDone() {
    cluster_.wait_leader();
    cluster_.run_for(1s);
    choose_nodes();
  }

  // The survivor leads nothing.
  void choose_nodes() {
    leader_ = group(1, kMetaPartition).leader().value();
    EXPECT_EQ(cluster_.ask(leader_, "KV.LEAD"), "OK");
    survivor_ = leader_ % 3 + 1;
    other_ = survivor_ % 3 + 1;
    cluster_.run_for(200ms);
  }
  const raft::Raft& group(std::uint32_t at, PartitionId id) {
    return *cluster_.node(at).node->group(id);
  }
  KeyspaceTable table(std::uint32_t at) {
    const auto row = cluster_.node(at).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    return decode_keyspaces(row.value_or(Bytes())).value_or(KeyspaceTable());
  }
  std::string call(std::uint32_t at, const std::vector<std::string>& args) {
    const auto conn = cluster_.connect(at);
    cluster_.send(at, conn, args);
    const auto& replies = cluster_.replies(at, conn);
    return cluster_.run_until([&] { return !replies.empty(); }) ? replies.front() : "no reply";
  }
  // The survivor receives no more entries of this group.
  void miss(PartitionId id) { cluster_.deaf.insert({NodeId(survivor_), id}); }
  // The survivor logs the next entry of group 0, and never learns that it is committed.
  void receive_one_entry() {
    const auto& log = group(survivor_, kMetaPartition);
    const auto before = log.last_index();
    ASSERT_TRUE(cluster_.run_until([&] { return log.last_index() > before; }));
    ASSERT_LT(log.commit(), log.last_index());
  }
  void send_to_leader(const std::string& line) {
    cluster_.send(leader_, cluster_.connect(leader_), words(line));
  }

  // The steps of the tool, for one survivor.
  void recover() {
    cluster_.crash(leader_);
    cluster_.crash(other_);
    cluster_.deaf.clear();
    cluster_.run_for(1s);
    const auto reply = call(survivor_, {"KV.RECOVER", "PREPARE", "abc", std::to_string(survivor_)});
    const auto begin = reply.find('"') + 1;
    const auto survey = Survey::decode(reply.substr(begin, reply.rfind('"') - begin));
    ASSERT_TRUE(survey.has_value()) << reply;
    call(survivor_, {"KV.RECOVER", "COMMIT", "abc", RecoveryPlan::of({*survey}).encode()});
    ASSERT_TRUE(cluster_.run_until([&] {
      EXPECT_FALSE(cluster_.node(survivor_).out.removed);
      const auto now = table(survivor_);
      return now.members.recovery == Formation(0xabc) && !is_changing(now);
    }));
    expect_working_cluster();
  }
  void expect_working_cluster() {
    const auto stored = table(survivor_);
    EXPECT_THAT(stored.members.voters(), ElementsAre(NodeId(survivor_)));
    ASSERT_EQ(cluster_.ask(survivor_, "KV.KEYSPACE CREATE afterwards ordered"), "OK");
    for (const auto& keyspace : table(survivor_).keyspaces) {
      TestClient client(cluster_, survivor_, keyspace.name);
      EXPECT_EQ(client.ask("SET n 1"), "OK") << keyspace.name;
      if (!keyspace.leaderless()) {
        EXPECT_EQ(client.ask("EVAL return(redis.call('INCR','n')) 0"), "2") << keyspace.name;
      }
    }
    EXPECT_EQ(cluster_.ask(survivor_, "SCRIPT LOAD return(3)"), '"' + sha1_hex("return(3)") + '"');
    EXPECT_EQ(cluster_.ask(survivor_, "EVALSHA " + sha1_hex("return(3)") + " 0"), "3");
    EXPECT_EQ(cluster_.ask(survivor_, "SCRIPT FLUSH"), "OK");
    EXPECT_THAT(cluster_.ask(survivor_, "EVALSHA " + sha1_hex("return(3)") + " 0"),
                HasSubstr("NOSCRIPT"));
    EXPECT_TRUE(cluster_.run_until(
        [&] { return cluster_.ask(survivor_, "KV.READY") == "\"reads:ready writes:ready\""; }));
    EXPECT_THAT(cluster_.ask(survivor_, "INFO kvorum"), HasSubstr("\r\nlag:0\r\n"));
  }

  TestCluster cluster_{3};
  std::uint32_t leader_ = 0;
  std::uint32_t survivor_ = 0;
  std::uint32_t other_ = 0;
};

TEST_F(HalfDone, APlanWithAnInvalidPartitionIsRefused) {
  cluster_.crash(leader_);
  cluster_.crash(other_);
  cluster_.run_for(1s);
  call(survivor_, {"KV.RECOVER", "PREPARE", "abc", std::to_string(survivor_)});
  const NodeId self(survivor_);
  const auto known = table(survivor_);
  const auto commit = [&](PartitionId id, bool is_placed) {
    RecoveryPlan plan{Term(100), {self}, {}, {{id, self}}, self, known.next_partition};
    if (is_placed) {
      plan.placement = 1;
      plan.holders[id] = {self};
    }
    return call(survivor_, {"KV.RECOVER", "COMMIT", "abc", plan.encode()});
  };
  for (const auto id :
       {kMetaPartition, known.find("fast")->first_partition, known.next_partition}) {
    EXPECT_THAT(commit(id, true), HasSubstr("invalid partition number")) << id.value();
  }
  EXPECT_THAT(commit(known.next_partition, false), HasSubstr("invalid partition number"));
  EXPECT_EQ(cluster_.node(survivor_).node->group(known.next_partition), nullptr);
}

enum class Lost : std::uint8_t { kMetadataEntry, kDataEntry, kCommit };

struct HalfDoneCommand : HalfDone,
                         testing::WithParamInterface<std::tuple<Lost, std::vector<std::string>>> {};
INSTANTIATE_TEST_SUITE_P(
    Each, HalfDoneCommand,
    testing::Combine(testing::Values(Lost::kMetadataEntry, Lost::kDataEntry, Lost::kCommit),
                     testing::Values(words("SCRIPT LOAD return(7)"), words("SCRIPT FLUSH"),
                                     std::vector<std::string>{"FUNCTION", "LOAD", kLibrary},
                                     words("FUNCTION FLUSH"),
                                     words("KV.KEYSPACE CREATE more ordered partitions=2"),
                                     words("KV.KEYSPACE CREATE more leaderless"),
                                     words("KV.KEYSPACE DROP fast"), words("ACL SETUSER u on"),
                                     words("CONFIG SET maxmemory 100mb"),
                                     words("KV.MEMBERS ADD host4 1 2"))));

TEST_P(HalfDoneCommand, LeavesAWorkingCluster) {
  const auto& [lost, command] = GetParam();
  cluster_.send(leader_, cluster_.connect(leader_), command);
  if (lost == Lost::kCommit) {
    ASSERT_NO_FATAL_FAILURE(receive_one_entry());
  } else {
    miss(lost == Lost::kDataEntry ? kMain : kMetaPartition);
    cluster_.run_for(200ms);
  }
  recover();
}

TEST_F(HalfDone, ATransitionEndsWithoutTheLostNodes) {
  send_to_leader("KV.KEYSPACE ALTER fast durability=fsync");
  ASSERT_NO_FATAL_FAILURE(receive_one_entry());
  ASSERT_NO_FATAL_FAILURE(recover());
  const auto fast = *table(survivor_).find(ByteView("fast"));
  EXPECT_EQ(fast.flush_ms, 0u);
  EXPECT_FALSE(fast.transition.has_value());
}

TEST_F(HalfDone, ASurvivorWhoseLogEndsInItsOwnShutdownStays) {
  send_to_leader(fmt::format("KV.MEMBERS REMOVE {}", survivor_));
  const auto& log = group(survivor_, kMetaPartition);
  ASSERT_TRUE(cluster_.run_until([&] {
    const auto known = table(survivor_);
    return !known.find(ByteView("fast"))->placement.names(NodeId(survivor_));
  }));
  ASSERT_NO_FATAL_FAILURE(receive_one_entry());
  miss(kMetaPartition);
  cluster_.run_for(20ms);
  ASSERT_EQ(table(leader_).members.find(NodeId(survivor_))->state, MemberState::kStopping);
  ASSERT_EQ(log.last_index(), group(leader_, kMetaPartition).last_index());
  recover();
}

TEST_F(HalfDone, AHandshakeHasBroughtAMemberThatTheLogLacks) {
  miss(kMetaPartition);
  cluster_.crash(survivor_);
  ASSERT_THAT(cluster_.ask(leader_, "KV.MEMBERS ADD host4 1 2"), HasSubstr("4"));
  cluster_.start(survivor_);
  cluster_.run_for(200ms);
  recover();
  EXPECT_EQ(table(survivor_).members.next_id(), NodeId(5));
}

TEST_F(HalfDone, TheSurvivorHasANewDiskAndNoVoteYet) {
  ASSERT_EQ(cluster_.ask(leader_, "SET k v"), "OK");
  cluster_.wipe(survivor_);
  cluster_.start(survivor_);
  cluster_.run_for(2s);
  recover();
  EXPECT_EQ(cluster_.ask(survivor_, "GET k"), "\"v\"");
}

TEST_F(HalfDone, ADatabaseHasEntriesOfAVersionThatGroupZeroLacks) {
  cluster_ = TestCluster(3, 1, [](Options& options) { options.preview = true; });
  cluster_.old_programs = {1, 2, 3};
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster_.crash(id);
    cluster_.start(id);
  }
  cluster_.wait_leader();
  cluster_.run_for(1s);
  choose_nodes();
  const auto version = [&] {
    return cluster_.node(survivor_).node->machine(kMetaPartition)->get(kVersionRowKey);
  };
  miss(kMetaPartition);
  cluster_.old_programs.clear();
  cluster_.isolate(leader_);
  cluster_.heal();
  cluster_.run_for(200ms);
  ASSERT_EQ(cluster_.ask(leader_, "SET k v"), "OK");
  cluster_.run_for(100ms);
  ASSERT_EQ(version(), std::to_string(kOldestVersion));
  ASSERT_EQ(cluster_.hello(NodeId(survivor_)).version, kPreviewVersion);
  recover();
  EXPECT_EQ(version(), std::to_string(kPreviewVersion));
}

TEST(RecoveredList, KeepsRemovedNodesThatThePlacementsStillName) {
  MemberList list{1, {}, {{NodeId(1)}, {NodeId(2)}}, {}, {}};
  adopt_newer_list(list, {4, {}, {{NodeId(2)}}, {NodeId(1)}, {}});
  EXPECT_EQ(list.version, 4U);
  EXPECT_THAT(list.in_state(MemberState::kLost), ElementsAre(NodeId(1)));
  EXPECT_THAT(list.removed, ElementsAre());
}

TEST(RecoveredGroup, NeedsAnHeirIfOnlyALearnerHasTheConfigurationWithAMajority) {
  const auto survey = [](std::uint32_t node, std::uint64_t last, ByteView voters) {
    const auto ids = split_nodes(voters).value_or(std::vector<NodeId>());
    const Survey::Group group{Term(1), Term(1), Index(last), Index(), has_node(ids, NodeId(node)),
                              false,   ids};
    return Survey{NodeId(node), {}, {}, {{kMain, group}}};
  };
  const auto plan =
      RecoveryPlan::of({survey(1, 5, "1,2,3,4"), survey(2, 5, "1,2,3,4"), survey(5, 6, "1,2,3")});
  EXPECT_THAT(plan.heirs, ElementsAre(std::pair(kMain, NodeId(5))));
}

}  // namespace
}  // namespace kvorum::node::recovery_test
