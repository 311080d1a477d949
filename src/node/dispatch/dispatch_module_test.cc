#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/dispatch/test_dispatch.h"

namespace kvorum::node::dispatch_module_test {
namespace {

using testing::ElementsAre;
using testing::StartsWith;

struct LevelsTest : ClusterFixture {
  std::string resolve(ByteView name, ByteView level, bool write = false) {
    const auto met = levels.resolve(keyspace(name), *parse_level(level), write);
    return met ? to_string(*met) : "refused";
  }
  Levels levels{runtime, cluster.metadata};
};

TEST_F(LevelsTest, OrderedKeyspaceStrengthensOrRefusesLevel) {
  form();
  EXPECT_EQ(resolve("main", "eventual", true), "linearizable");
  EXPECT_EQ(resolve("main", "r=1"), "prefix");
  EXPECT_EQ(resolve("main", "bounded:5v"), "linearizable");
  EXPECT_EQ(resolve("main", "w=3", true), "refused");
}

struct RouterTest : DispatchFixture {
  Result<RequestPtr> route(ByteView name, const std::vector<ByteView>& args) {
    session.keyspace = keyspace(name).id;
    return dispatch.router.route(session, parse(args, {})->command, {});
  }
};

TEST_F(RouterTest, ChoosesRequestTypeByKeyspaceAndCommand) {
  EXPECT_EQ(route("main", {"GET", "k"}).value()->kind, Request::Kind::kOrderedRead);
  EXPECT_EQ(route("main", {"DEL", "k"}).value()->kind, Request::Kind::kOrderedWrite);
  EXPECT_EQ(route("fast", {"GET", "k"}).value()->kind, Request::Kind::kLeaderless);
  EXPECT_EQ(route("fast", {"FLUSHDB"}).value()->kind, Request::Kind::kMetadataChange);
}

TEST_F(RouterTest, KeysMustShareOnePartition) {
  EXPECT_EQ(error_of(route("four", {"DEL", "a", "b"})), ErrorCode::kCrossSlot);
  EXPECT_EQ(route("four", {"DEL", "a", "{a}b"}).value()->partition,
            keyspace("four").partition_of(slot_of("a")));
  EXPECT_FALSE(route("four", {"DBSIZE"}).value()->partition);
}

TEST_F(RouterTest, PlainRouteServesOnlyOrderedKeyspaces) {
  const auto get = parse(std::vector<ByteView>{"GET", "a"}, {})->command;
  session.keyspace = keyspace("four").id;
  EXPECT_EQ(dispatch.router.route_plain(session, get)->partition,
            keyspace("four").partition_of(slot_of("a")));
  session.read_level = *parse_level("all");
  EXPECT_EQ(dispatch.router.route_plain(session, get), nullptr);
  session.keyspace = keyspace("fast").id;
  EXPECT_EQ(dispatch.router.route_plain(session, get), nullptr);
}

using CommandBuilderTest = DispatchFixture;

TEST_F(CommandBuilderTest, ShortcutBuildsSameCommandAsParser) {
  session.login.may_do_all = true;
  for (const auto& args : {std::vector<ByteView>{"gEt", "k"}, {"SET", "k", "v"}, {"set", "", ""}}) {
    const auto parsed = dispatch.builder.parse_checked(session, NamedArgs(args)).value();
    Command command;
    EXPECT_EQ(dispatch.builder.parse_plain(session, args, command), parsed.spec);
    EXPECT_EQ(encoded(command), encoded(parsed.command));
  }
}

TEST_F(CommandBuilderTest, ShortcutLeavesOtherRequestsToParser) {
  session.login.may_do_all = true;
  const auto is_plain = [this](const std::vector<ByteView>& args) {
    Command command;
    return dispatch.builder.parse_plain(session, args, command) != nullptr;
  };
  EXPECT_FALSE(is_plain({"SET", "k"}));
  EXPECT_FALSE(is_plain({"GET", "k", "v"}));
  EXPECT_FALSE(is_plain({"SET", "k", "v", "NX"}));
  EXPECT_FALSE(is_plain({"GET", Bytes(Limits{}.key_bytes + 1, 'k')}));
  session.login.may_do_all = false;
  EXPECT_FALSE(is_plain({"GET", "k"}));
}

struct AdmissionBatchTest : DispatchFixture {
  AdmissionBatchTest() { session.login.may_do_all = true; }
  bool accepts(const std::vector<ByteView>& args) { return dispatch.batch.accepts(session, args); }

  const std::vector<ByteView> hset{"HSET", "h", "f", "v"};
};

TEST_F(AdmissionBatchTest, BuildsSameCommandsAsParser) {
  int batched = 0;
  for (const auto& spec : cmd::command_table()) {
    std::vector<ByteView> args(static_cast<std::size_t>(std::abs(spec.arity)), "1");
    args[0] = spec.name;
    const auto first = dispatch.builder.parse_checked(session, NamedArgs(args));
    Terms terms;
    if (!first || !dispatch.router.choose_for_any_keys(session, first->command, terms)) {
      continue;
    }
    dispatch.batch.begin(session, *first, terms);
    std::fill(args.begin() + 1, args.end(), "other");
    if (accepts(args)) {
      ++batched;
      EXPECT_EQ(encoded(dispatch.batch.parse(args).command),
                encoded(dispatch.builder.parse_checked(session, NamedArgs(args)).value().command))
          << spec.name;
    }
  }
  EXPECT_GT(batched, 50);
}

TEST_F(AdmissionBatchTest, LeavesOtherAndInvalidCommandsToParser) {
  send(hset);
  EXPECT_TRUE(accepts({"hSet", "other", "f", "v", "g", "w"}));
  EXPECT_FALSE(accepts({"HSETNX", "h", "f", "v"}));
  EXPECT_FALSE(accepts({"HSET", "h"}));
  EXPECT_FALSE(accepts({"HSET", Bytes(Limits{}.key_bytes + 1, 'k'), "f", "v"}));
}

TEST_F(AdmissionBatchTest, EndsWithIterationAndWithAnotherCommand) {
  send(hset);
  Output output;
  runtime.drain(output);
  EXPECT_FALSE(accepts(hset));
  send(hset);
  EXPECT_TRUE(accepts(hset));
  send({"SELECT", "four"});
  EXPECT_FALSE(accepts(hset));
}

TEST_F(AdmissionBatchTest, DoesNotBeginIfLevelOrPartitionCanDiffer) {
  send({"KV.AT", "prefix", "HGET", "h", "f"});
  EXPECT_FALSE(accepts({"HGET", "h", "f"}));
  session.keyspace = keyspace("four").id;
  send(hset);
  EXPECT_FALSE(accepts(hset));
}

using DispatcherTest = DispatchFixture;

TEST_F(DispatcherTest, RoutesCommandBehindSelectToNewKeyspace) {
  connections.full.insert(session.id);
  send({"SELECT", "four"});
  send({"DEL", "a", "b"});
  connections.full.clear();
  pipeline.advance(session);
  EXPECT_THAT(replies(), ElementsAre("OK", StartsWith("-CROSSSLOT")));
}

}  // namespace
}  // namespace kvorum::node::dispatch_module_test
