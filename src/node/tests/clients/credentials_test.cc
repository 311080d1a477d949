// Credentials in a whole cluster: restarts, replaced disks and edited configuration files.
#include <gmock/gmock.h>

#include "access/password.h"
#include "kv/machine/machine.h"
#include "node/base/auth/cluster_password.h"
#include "node/base/auth/password_reset.h"
#include "node/tests/test_cluster.h"
#include "raft/raft.h"

namespace kvorum::node::credentials_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class Credentials : public testing::Test {
 protected:
  // Restarts the nodes with this `requirepass`.
  void start(const std::vector<std::uint32_t>& nodes, const std::string& password = "") {
    hash_ = password.empty() ? "" : access::hash_password(password);
    for (const auto id : nodes) {
      cluster_.crash(id);
      cluster_.start(id);
    }
    cluster_.run_for(3s);
  }
  // Sends the commands on a new connection and returns the last reply.
  std::string ask(std::uint32_t id, const std::vector<std::string>& lines,
                  Door door = Door::kLogin) {
    const auto conn = cluster_.connect(id, door);
    for (const auto& line : lines) {
      cluster_.send(id, conn, words(line));
    }
    const auto& replies = cluster_.replies(id, conn);
    return cluster_.run_until([&] { return replies.size() == lines.size(); }) ? replies.back()
                                                                              : "no reply";
  }
  void crash_all() {
    for (const auto id : all_) {
      cluster_.crash(id);
    }
  }

  // A new cluster that other machines can reach.
  void bootstrap_on_network(const std::string& password) {
    for (const auto id : all_) {
      cluster_.wipe(id);
    }
    on_network_ = true;
    start(all_, password);
  }
  // Which of these passwords the node's peer port accepts. "-" is plain text.
  std::string peer_port(std::uint32_t id) {
    const auto hashes = cluster_.node(id).node->peer_passwords();
    std::string accepted;
    for (const std::string word : {"-", "a", "b", "c"}) {
      const auto hash = word == "-" ? Bytes() : access::hash_password(word);
      accepted += std::ranges::count(hashes, hash) > 0 ? word : "";
    }
    return accepted;
  }

  const std::vector<std::uint32_t> all_ = {1, 2, 3};
  std::string hash_;
  std::vector<Bytes> login_passwords_;
  std::string plain_user_;
  bool on_network_ = false;
  bool protected_mode_ = true;
  TestCluster cluster_{3, 1, [this](Options& options) {
                         options.password = hash_;
                         options.plain_user = plain_user_;
                         options.login_passwords = login_passwords_;
                         options.on_network = options.peers_on_network = on_network_;
                         const bool needs = on_network_ && protected_mode_;
                         options.password_needs = {needs, needs};
                       }};
};

TEST_F(Credentials, ConfirmedChangesHoldOnANodeThatRestartsAlone) {
  start(all_, "old");
  ASSERT_EQ(ask(1, {"AUTH old", "ACL SETUSER bob on >pw", "ACL DELUSER bob",
                    "ACL SETUSER default resetpass >new"}),
            "OK");
  for (const auto id : all_) {
    crash_all();
    cluster_.start(id);
    EXPECT_THAT(ask(id, {"AUTH old"}), StartsWith("-WRONGPASS"));
    EXPECT_THAT(ask(id, {"AUTH bob pw"}), StartsWith("-WRONGPASS"));
    EXPECT_EQ(ask(id, {"AUTH new", "SELECT fast", "GET k"}), "nil");
  }
}

TEST_F(Credentials, ANodeDoesNotConfirmAChangeBeforeItsCheckpoint) {
  start(all_);
  for (const std::uint32_t slow : {2, 3}) {
    const auto conn = cluster_.connect(2);
    const auto name = "user" + std::to_string(slow);
    cluster_.send(2, conn, {"ACL", "SETUSER", name});
    auto& node = cluster_.node(slow);
    ASSERT_TRUE(cluster_.run_until([&] {
      return node.node->machine(PartitionId(0))->get("users").value_or("").find(name) !=
             Bytes::npos;
    }));
    node.disk_held = true;
    ASSERT_TRUE(cluster_.run_until([&] { return !cluster_.replies(2, conn).empty(); }));
    EXPECT_THAT(cluster_.replies(2, conn).front(), StartsWith("-UNKNOWN")) << slow;
    node.disk_held = false;
    cluster_.run_for(2s);
  }
}

TEST_F(Credentials, AChangeOfUnknownOutcomeRestrictsARestartedNode) {
  start(all_);
  ASSERT_EQ(ask(1, {"ACL SETUSER bob on >pw"}), "OK");
  const auto leader = cluster_.node(1).node->group(PartitionId(0))->leader().value();
  cluster_.isolate(leader);
  ASSERT_THAT(ask(leader, {"ACL DELUSER bob"}), StartsWith("-UNKNOWN"));
  start({leader});
  EXPECT_THAT(ask(leader, {"AUTH bob pw"}), StartsWith("-WRONGPASS"));
  cluster_.heal();
  cluster_.run_for(2s);
  EXPECT_EQ(ask(leader, {"AUTH bob pw"}), "OK");
}

TEST_F(Credentials, AnEmptyNodeWithoutRequirepassNeverServesAnonymousClients) {
  start(all_);
  start(all_, "secret");  // so the start of the log has no password
  ASSERT_EQ(ask(1, {"AUTH secret", "SET k private"}), "OK");
  cluster_.wipe(3);
  hash_.clear();
  login_passwords_ = {access::hash_password("secret")};
  cluster_.start(3);
  const auto refused = testing::AnyOf(StartsWith("-LOADING"), StartsWith("-NOAUTH"));
  const auto probe = [&] {
    for (const auto* line : {"KV.AT prefix GET k", "ACL LIST", "KV.FAULT heal", "KV.LEAD"}) {
      EXPECT_THAT(ask(3, {line}), refused) << line;
      EXPECT_THAT(ask(3, {line}, Door::kNetwork), refused) << line;
    }
    return HasFailure() || ask(3, {"KV.READY"}) == "\"reads:ready writes:ready\"";
  };
  ASSERT_TRUE(cluster_.run_until(probe));
  EXPECT_EQ(ask(3, {"AUTH secret", "GET k"}), "\"private\"");
  crash_all();
  start({3});
  EXPECT_THAT(ask(3, {"PING"}), StartsWith("-NOAUTH"));
  EXPECT_EQ(ask(3, {"AUTH secret", "ACL WHOAMI"}), "\"default\"");
}

TEST_F(Credentials, AnEmptyNodeCallsNoPasswordWrongAndChangesNoSetting) {
  start(all_);
  ASSERT_EQ(ask(1, {"ACL SETUSER shop on >pw +@all", "ACL SETUSER default >admin"}), "OK");
  cluster_.wipe(3);
  cluster_.isolate(3);
  login_passwords_ = {access::hash_password("admin")};
  cluster_.start(3);
  for (const auto* line :
       {"AUTH shop pw", "HELLO 3 AUTH shop pw", "CONFIG SET slowlog-log-slower-than 5"}) {
    EXPECT_THAT(ask(3, {line}), StartsWith("-LOADING")) << line;
  }
  EXPECT_EQ(ask(3, {"AUTH admin"}), "OK");  // checked again later
  cluster_.heal();
  cluster_.run_for(3s);
  EXPECT_EQ(ask(3, {"AUTH shop pw"}), "OK");
  EXPECT_THAT(ask(3, {"AUTH shop other"}), StartsWith("-WRONGPASS"));
}

TEST_F(Credentials, ALoginAtAnEmptyNodeIsCheckedAgainOnceItHasTheUsers) {
  start(all_, "stale");
  start(all_, "secret");
  login_passwords_ = {hash_};
  for (const std::string file : {"", "stale", "secret"}) {
    cluster_.wipe(3);
    cluster_.isolate(3);
    start({3}, file);
    const auto conn = cluster_.connect(3);
    cluster_.send(3, conn, {"AUTH", "default", file});
    cluster_.heal();
    cluster_.run_for(3s);
    EXPECT_EQ(cluster_.node(3).connections->closed.contains(conn), file != "secret") << file;
  }
}

TEST_F(Credentials, AnEditOfRequirepassAppliesToAllNodesAndItsRemovalOpensNothing) {
  start(all_, "old");
  ASSERT_EQ(ask(1, {"AUTH old", "ACL SETUSER default >second -keys", "ACL SETUSER bob on >pw"}),
            "OK");
  start({1}, "new");
  start({2}, "old");
  start({3});
  for (const auto id : all_) {
    EXPECT_THAT(ask(id, {"GET k"}), StartsWith("-NOAUTH"));
    EXPECT_THAT(ask(id, {"AUTH old"}), StartsWith("-WRONGPASS"));
    EXPECT_THAT(ask(id, {"AUTH second"}), StartsWith("-WRONGPASS"));
    EXPECT_THAT(ask(id, {"AUTH new", "KEYS *"}), StartsWith("-NOPERM"));
    EXPECT_EQ(ask(id, {"AUTH bob pw"}), "OK");
  }
  EXPECT_THAT(ask(2, {"AUTH new", "KV.STATUS"}), HasSubstr("note: requirepass"));
  EXPECT_THAT(ask(1, {"AUTH new", "KV.STATUS"}), Not(HasSubstr("note:")));
}

TEST_F(Credentials, AnUnseenPasswordAppliesAndAnEarlierOneOnlyWarns) {
  start(all_, "a");
  start({1}, "b");
  start({2}, "c");
  start({3}, "b");
  EXPECT_THAT(cluster_.node(3).notes, HasSubstr("is not the cluster's password"));
  EXPECT_THAT(ask(3, {"AUTH b"}), StartsWith("-WRONGPASS"));
  ASSERT_EQ(ask(1, {"AUTH c", "ACL SETUSER default resetpass >later"}), "OK");
  start({1}, "c");  // an edit that the cluster has had
  EXPECT_EQ(ask(3, {"AUTH later"}), "OK");
}

TEST_F(Credentials, AnUnseenPasswordStopsANewDirectoryAtEachStart) {
  start(all_, "a");
  login_passwords_ = {hash_};
  cluster_.wipe(3);
  cluster_.node(3).may_stop = true;
  for (int attempt = 0; attempt < 2; ++attempt) {
    start({3}, "typo");
    ASSERT_EQ(cluster_.node(3).node, nullptr);
    EXPECT_THAT(cluster_.node(3).out.fatal, HasSubstr("is not the cluster's password"));
    EXPECT_EQ(ask(1, {"AUTH a"}), "OK");
  }
  start({3}, "a");
  EXPECT_EQ(ask(3, {"AUTH a", "GET k"}), "nil");
}

TEST_F(Credentials, ANodeThatMissedUnrecordedPasswordsCannotBringOneBack) {
  const auto store_as_last_release = [this](std::uint32_t id, const std::string& password) {
    cluster_.crash(id);
    store::Batch batch;
    batch.sync = true;
    batch.operations.emplace_back(
        store::PutRecord{"requirepass", encode_cluster_password(access::hash_password(password))});
    ASSERT_TRUE(cluster_.node(id).store->write({&batch}));
  };
  start(all_, "c");  // as if it had been "a" and then "b" under 0.9.0
  store_as_last_release(3, "a");
  cluster_.node(3).may_stop = true;
  start({3}, "b");
  ASSERT_EQ(cluster_.node(3).node, nullptr);
  EXPECT_THAT(cluster_.node(3).out.fatal, HasSubstr("has missed a password change"));
  EXPECT_EQ(ask(1, {"AUTH c"}), "OK");
  start({3}, "c");
  store_as_last_release(2, "c");
  start({2}, "d");
  EXPECT_EQ(ask(3, {"AUTH d"}), "OK") << "a node that was up to date changes the password";
}

TEST(ClusterPassword, KeepsSixteenEarlierPasswords) {
  Bytes record;
  for (int number = 0; number < 18; ++number) {
    record = next_cluster_password(record, std::to_string(number));
  }
  EXPECT_EQ(decode_cluster_password(record), "17");
  EXPECT_TRUE(has_seen_password(record, "1"));
  EXPECT_FALSE(has_seen_password(record, "0"));
}

TEST_F(Credentials, PlainPortsHaveThePermissionsOfTheNamedUser) {
  plain_user_ = "cache";
  bootstrap_on_network("a");
  EXPECT_THAT(ask(1, {"GET c:k"}, Door::kLocal), HasSubstr("does not exist"));
  ASSERT_EQ(ask(1, {"AUTH a", "ACL SETUSER cache on >pw ~c:* +@all"}), "OK");
  EXPECT_EQ(ask(1, {"GET c:k"}, Door::kLocal), "nil");
  EXPECT_THAT(ask(1, {"GET k"}, Door::kLocal), StartsWith("-NOPERM"));
  EXPECT_THAT(ask(1, {"GET c:k"}), StartsWith("-NOAUTH"));
  EXPECT_THAT(ask(1, {"GET c:k"}, Door::kNetwork), HasSubstr("protected mode"));
  protected_mode_ = false;
  start({1}, "a");
  EXPECT_EQ(ask(1, {"GET c:k"}, Door::kNetwork), "nil");
  const auto conn = cluster_.connect(1, Door::kLocal);
  ASSERT_EQ(ask(1, {"AUTH a", "ACL SETUSER cache off"}), "OK");
  cluster_.run_for(100ms);
  EXPECT_TRUE(cluster_.node(1).connections->closed.contains(conn));
  EXPECT_THAT(ask(1, {"GET c:k"}, Door::kLocal), HasSubstr("is off"));
}

TEST_F(Credentials, AnEmptyNodeGivesAPasswordOnlyToAClusterWithoutOne) {
  start(all_);
  ASSERT_EQ(ask(1, {"ACL SETUSER bob on"}), "OK");
  cluster_.wipe(3);
  start({3}, "a");
  EXPECT_THAT(ask(1, {"GET k"}), StartsWith("-NOAUTH"));
  ASSERT_EQ(ask(1, {"AUTH a", "ACL SETUSER default >b"}), "OK");
  cluster_.run_for(15s);  // until node 3 votes again
  cluster_.wipe(2);
  start({2}, "b");
  EXPECT_EQ(ask(2, {"AUTH a", "GET k"}), "nil");
}

TEST_F(Credentials, ThePeerPortKeepsPreviousPasswordsWhileAMemberIsDown) {
  bootstrap_on_network("a");
  EXPECT_EQ(peer_port(1), "a");
  cluster_.crash(3);
  ask(1, {"AUTH a", "ACL SETUSER default resetpass >b"});
  ask(2, {"AUTH b", "ACL SETUSER default resetpass >c"});
  start({1, 2}, "a");
  EXPECT_EQ(peer_port(1), "abc");
  EXPECT_THAT(ask(1, {"AUTH c", "KV.STATUS"}), HasSubstr("waiting for node 3"));
  start({3}, "a");
  for (const auto id : all_) {
    crash_all();
    cluster_.start(id);
    EXPECT_EQ(peer_port(id), "c");
  }
}

TEST_F(Credentials, RemovingTheMissingMemberEndsThePreviousPassword) {
  bootstrap_on_network("a");
  cluster_.crash(3);
  ask(1, {"AUTH a", "ACL SETUSER default resetpass >b"});
  ASSERT_EQ(ask(1, {"AUTH b", "KV.MEMBERS REMOVE 3 FORCE"}), "OK");
  EXPECT_TRUE(cluster_.run_until([&] { return peer_port(1) == "b" && peer_port(2) == "b"; }));
}

TEST_F(Credentials, AnEmptyNodeWithAnotherPasswordGetsNothing) {
  bootstrap_on_network("a");
  cluster_.wipe(3);
  start({3}, "b");
  EXPECT_FALSE(cluster_.node(3).node->machine(PartitionId(0))->get("keyspaces"));
  EXPECT_THAT(ask(3, {"AUTH b", "KV.MEMBERS PASSWORDS"}), StartsWith("-LOADING"));
  start({3}, "a");
  cluster_.heal();
  cluster_.run_for(3s);
  EXPECT_EQ(ask(3, {"AUTH a", "GET k"}), "nil");
}

TEST_F(Credentials, AProtectedNodeStaysClosedIfAnotherOneRemovesThePassword) {
  bootstrap_on_network("a");
  for (const std::string rules : {"nopass", "off resetpass", "reset"}) {
    EXPECT_THAT(ask(1, {"AUTH a", "ACL SETUSER default " + rules}), HasSubstr("PROTECTED_MODE"));
  }
  protected_mode_ = false;
  start({1}, "a");
  ASSERT_EQ(ask(1, {"AUTH a", "ACL SETUSER default nopass"}), "OK");
  cluster_.run_for(3s);
  EXPECT_EQ(ask(1, {"GET k"}), "nil");
  EXPECT_THAT(ask(2, {"GET k"}), StartsWith("-NOAUTH"));
  EXPECT_THAT(ask(2, {"AUTH default any"}), StartsWith("-WRONGPASS"));
  EXPECT_EQ(peer_port(1), "-a");
  EXPECT_EQ(peer_port(2), "a");
}

TEST_F(Credentials, OnlyWhoMayListUsersGetsThePeerPasswords) {
  bootstrap_on_network("a");
  ASSERT_EQ(ask(1, {"AUTH a", "ACL SETUSER bob on >pw +kv.members"}), "OK");
  EXPECT_THAT(ask(1, {"AUTH bob pw", "KV.MEMBERS PASSWORDS"}), StartsWith("-NOPERM"));
  ASSERT_EQ(ask(1, {"AUTH a", "ACL SETUSER bob +acl|list"}), "OK");
  EXPECT_THAT(ask(1, {"AUTH bob pw", "KV.MEMBERS PASSWORDS"}), HasSubstr(hash_));
}

TEST_F(Credentials, RequirepassGivesADisabledUserAPasswordForThePeerPort) {
  start(all_, "a");
  ask(1, {"AUTH a", "ACL SETUSER default reset"});
  on_network_ = true;
  start(all_, "b");
  EXPECT_EQ(peer_port(2), "b");
  EXPECT_THAT(ask(2, {"AUTH b"}), StartsWith("-WRONGPASS"));
}

TEST_F(Credentials, ThePeerPortClosesOnceAllMembersHaveThePassword) {
  start(all_);
  on_network_ = true;
  cluster_.crash(3);
  start({1, 2}, "a");
  EXPECT_EQ(peer_port(1), "-a");
  EXPECT_THAT(ask(1, {"AUTH a", "INFO"}), HasSubstr("peer_port_unauthenticated:1"));
  start({3}, "a");
  EXPECT_EQ(peer_port(1), "a");
  EXPECT_THAT(ask(1, {"AUTH a", "INFO"}), HasSubstr("peer_port_unauthenticated:0"));
}

TEST_F(Credentials, TheFirstUserChangeKeepsTheClusterPassword) {
  start({1, 3});
  start({2}, "secret");
  ASSERT_EQ(ask(3, {"AUTH secret", "ACL SETUSER bob on"}), "OK");
  EXPECT_THAT(ask(2, {"GET k"}), StartsWith("-NOAUTH"));
}

TEST_F(Credentials, AnotherUsersOnceIdIsRefused) {
  start(all_);
  ASSERT_EQ(ask(1, {"ACL SETUSER bob on >pw ~* +@all", "KV.ONCE OPEN 7", "KV.ONCE 7 1 INCR n"}),
            "1");
  for (const auto* line :
       {"KV.ONCE OPEN 7", "KV.ONCE 7 1 SET a 1", "KV.ONCE 7 9 INCR n", "KV.ONCE CLOSE 7"}) {
    EXPECT_THAT(ask(2, {"AUTH bob pw", line}), StartsWith("-NOPERM")) << line;
  }
  EXPECT_EQ(ask(3, {"KV.ONCE 7 1 INCR n"}), "1");
  EXPECT_EQ(ask(3, {"KV.ONCE CLOSE 7"}), "1");
}

TEST_F(Credentials, PasswordsAreNeverRecorded) {
  start(all_);
  ASSERT_EQ(ask(1, {"CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 1000"}), "OK");
  for (const std::string prefix :
       {"", "KV.RECEIPT ", "KV.AT prefix ", "KV.IF 0 KV.RECEIPT ", "KV.ONCE 1 1 "}) {
    for (const auto* line :
         {"AUTH hunter2", "AUTH bob hunter2", "HELLO 3 AUTH bob hunter2",
          "ACL SETUSER sue >hunter2", "ACL SETUSER >hunter2", "CONFIG SET requirepass hunter2"}) {
      ask(1, {prefix + line});
      ask(1, {"MULTI", prefix + line, "EXEC"});
    }
  }
  cluster_.run_for(100ms);
  const auto recorded = ask(1, {"SLOWLOG GET -1"}) + ask(1, {"ACL LOG 100"}) +
                        ask(1, {"CLIENT LIST"}) + cluster_.node(1).notes;
  EXPECT_THAT(recorded, Not(HasSubstr("hunter2")));
  EXPECT_THAT(recorded, HasSubstr("[\"AUTH\" \"(redacted)\"]"));
  EXPECT_THAT(recorded, HasSubstr("failed login from test as user 'bob'"));
}

TEST_F(Credentials, AnUnauthenticatedPeerPortIsReported) {
  start({1, 2});
  on_network_ = true;
  protected_mode_ = false;
  start({3});
  EXPECT_THAT(cluster_.node(3).notes, HasSubstr("the peer port"));
  EXPECT_THAT(ask(3, {"KV.STATUS"}), HasSubstr("note: the peer port"));
  EXPECT_THAT(ask(3, {"INFO"}), HasSubstr("peer_port_unauthenticated:1"));
  EXPECT_THAT(ask(1, {"KV.STATUS"}), Not(HasSubstr("the peer port")));
}

TEST_F(Credentials, APasswordResetDoesNotUndoALaterChange) {
  start(all_);
  ASSERT_EQ(ask(1, {"ACL SETUSER default >forgotten"}), "OK");
  cluster_.crash(3);
  store::Batch batch;
  batch.operations.push_back(put_password_reset(access::hash_password("reset")));
  ASSERT_TRUE(cluster_.node(3).store->write({&batch}));
  ask(1, {"AUTH forgotten", "ACL SETUSER default resetpass >missed"});
  cluster_.start(3);
  const auto has_applied_reset = [&](std::uint32_t id) {
    const auto users = cluster_.node(id).node->machine(PartitionId(0))->get("users");
    return users.value_or("").find(access::hash_password("reset")) != Bytes::npos;
  };
  ASSERT_TRUE(cluster_.run_until([&] { return has_applied_reset(1) || has_applied_reset(2); }));
  ASSERT_FALSE(has_applied_reset(3));
  cluster_.node(3).stalled = true;  // so it applies the reset and the next change together
  cluster_.run_for(100ms);
  ask(1, {"AUTH reset", "ACL SETUSER default resetpass >newer"});
  cluster_.node(3).stalled = false;
  cluster_.run_for(3s);
  start({3});
  for (const auto id : all_) {
    EXPECT_EQ(ask(id, {"AUTH newer"}), "OK");
    EXPECT_THAT(ask(id, {"AUTH reset"}), StartsWith("-WRONGPASS"));
  }
}

}  // namespace
}  // namespace kvorum::node::credentials_test
