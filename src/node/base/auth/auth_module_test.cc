#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/base/auth/module.h"
#include "node/base/cluster/test_metadata.h"

namespace kvorum::node::auth_module_test {
namespace {

using testing::ElementsAre;

struct AuthFixture : ClusterFixture {
  void SetUp() override {
    form();
    ASSERT_TRUE(auth.users.open(*storage));
    set_users("1\nann on >secret ~ann:* +get\ndefault on >admin ~* +@all\n");
    auth.logins.on_connect(session);
  }
  void set_users(const Bytes& users) {
    meta.set(kUsersRowKey, users);
    auth.logins.refresh();
    pipeline.advance_woken();
  }
  Result<void> log_in(ByteView password = "secret") {
    return auth.logins.log_in(session, "ann", password, "AUTH");
  }
  Result<void> authorize(const std::vector<ByteView>& args) {
    return auth.authorizer.authorize(session, *parse(args, {}), args);
  }

  AuthModule auth{{runtime, sessions, pipeline, handlers, meta, cluster}};
};

struct QuotasTest : SessionFixture {
  Quotas quotas{runtime, sessions};
};
using LoginsTest = AuthFixture;
using AuthorizerTest = AuthFixture;

TEST_F(QuotasTest, LimitsConnectionsPerHost) {
  options.address_limits.connections = 1;
  quotas.on_connect(session);
  EXPECT_FALSE(quotas.may_connect("host:2"));
  EXPECT_TRUE(quotas.may_connect("other:1"));
  quotas.on_disconnect(session);
  EXPECT_TRUE(quotas.may_connect("host:2"));
}

TEST_F(QuotasTest, ConnectionsOfOneHostShareCommandRate) {
  options.address_limits.commands = 1;
  auto& second = open_session("host:2");
  quotas.on_connect(session);
  quotas.on_connect(second);
  EXPECT_TRUE(quotas.charge(session));
  EXPECT_EQ(error_of(quotas.charge(second)), ErrorCode::kBusy);
  elapse(1s);
  EXPECT_TRUE(quotas.charge(second));
}

TEST_F(LoginsTest, RepeatedFailuresDelayNextAttempt) {
  EXPECT_EQ(auth.logins.schedule(session, "ann"), now().mono);
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(error_of(log_in("wrong")), ErrorCode::kWrongPass);
  }
  const auto due = auth.logins.schedule(session, "ann");
  auth.logins.tick();
  EXPECT_FALSE(runtime.has_woken());
  elapse(due - now().mono);
  auth.logins.tick();
  EXPECT_THAT(runtime.take_woken(), ElementsAre(session.id));
}

TEST_F(LoginsTest, RightPasswordOfDisabledUserIsNoGuess) {
  set_users("2\nann off >secret\ndefault on >admin\n");
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(error_of(log_in()), ErrorCode::kWrongPass);
  }
  EXPECT_EQ(auth.logins.schedule(session, "ann"), now().mono);
}

TEST_F(LoginsTest, ChangeOfUserEndsOnlyItsDelay) {
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(log_in("new"));
    EXPECT_FALSE(auth.logins.log_in(session, "default", "wrong", "AUTH"));
  }
  set_users("2\nann on >new\ndefault on >admin ~* +@all\n");
  EXPECT_EQ(auth.logins.schedule(session, "ann"), now().mono);
  EXPECT_GT(auth.logins.schedule(session, "default"), now().mono);
}

TEST_F(LoginsTest, DeletingUserClosesOnlyItsSessions) {
  ASSERT_TRUE(log_in());
  ASSERT_TRUE(auth.logins.log_in(open_session(), "default", "admin", "AUTH"));
  set_users("2\ndefault on >admin ~* +@all\n");
  EXPECT_THAT(connections.closed, ElementsAre(session.id));
}

TEST_F(AuthorizerTest, ChecksLoginCommandAndKey) {
  EXPECT_EQ(error_of(authorize({"GET", "ann:1"})), ErrorCode::kNoAuth);
  ASSERT_TRUE(log_in());
  EXPECT_TRUE(authorize({"GET", "ann:1"}));
  EXPECT_EQ(error_of(authorize({"GET", "bob:1"})), ErrorCode::kNoPerm);
  EXPECT_EQ(error_of(authorize({"DEL", "ann:1"})), ErrorCode::kNoPerm);
}

TEST_F(AuthorizerTest, NewPermissionsApplyToOpenSessions) {
  ASSERT_TRUE(log_in());
  set_users("2\nann on >secret ~ann:* +del\ndefault on >admin\n");
  EXPECT_TRUE(authorize({"DEL", "ann:1"}));
  EXPECT_EQ(error_of(authorize({"GET", "ann:1"})), ErrorCode::kNoPerm);
}

}  // namespace
}  // namespace kvorum::node::auth_module_test
