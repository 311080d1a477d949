// The workers of a job queue at each limit.
#include "node/tests/placement_fixture.h"

namespace kvorum::node::workers_test {

using testing::AnyOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

constexpr std::size_t kLimit = std::size_t{2} << 20;
constexpr const char* kTakeDueJob =
    "EVAL return(redis.call('ZREM',KEYS[1],redis.call('ZRANGEBYSCORE',KEYS[1],0,9)[1])) 1 due";

constexpr const char* kCeleryRetry = R"({"retries": 1, "root_id": "a", "delivery_tag": "b"})";
constexpr const char* kSidekiqRetry = R"({"jid":"a","failed_at":1,"retry_count":0})";

auto is_refused() { return AnyOf(StartsWith("-OOM"), StartsWith("-DISKFULL")); }

struct WorkersAt : PlacementFixture, testing::WithParamInterface<std::string> {
  void SetUp() override {
    start(1, [](Options& options) {
      options.main.partitions = 1;
      options.key_memory_limit = GetParam() == "keys" ? kLimit : 0;
    });
    client().packet({"RPUSH jobs a b c d", "ZADD due 1 a 2 b 3 c", "XADD events 1-1 f v",
                     "XGROUP CREATE events group 0"});
    if (GetParam() == "disk") {
      cluster->node(1).node->step(DiskSpace{{true, 8 * kLimit, kLimit, 0}}, cluster->now());
    } else if (GetParam() == "own") {
      client().ask(fmt::format("KV.KEYSPACE ALTER main maxmemory={}", kLimit));
    } else if (GetParam() == "shared") {
      client().ask(fmt::format("CONFIG SET maxmemory {}", kLimit));
    }
    fill(client());
  }
  TestClient client() { return {*cluster, 1, "main"}; }
  // Adds a twentieth of the reserve.
  std::string add_key(TestClient& writer, const std::string& form = "SET {} 1") {
    const auto key = fmt::format("{:_<{}}", ++keys, kLimit / 200);
    auto reply = writer.ask(fmt::format(fmt::runtime(form), key));
    cluster->run_for(110ms);
    return reply;
  }
  int fill(TestClient writer, const std::string& form = "SET {} 1") {
    int added = 0;
    while (added < 300 && !add_key(writer, form).starts_with('-')) {
      ++added;
    }
    return added;
  }
  void make_room() {
    cluster->node(1).node->step(DiskSpace{}, cluster->now());
    for (int i = 1; i <= 40; ++i) {
      client().ask(fmt::format("DEL {:_<{}}", i, kLimit / 200));
    }
  }
  bool is_paused() { return client().ask("INFO memory").find("workers_paused:1") != Bytes::npos; }

  // Other writers take all that they can get.
  void use_up_reserve() {
    ASSERT_EQ(client().ask("BLPOP jobs 1"), R"(["jobs" "a"])");
    fill(client());
    ASSERT_TRUE(is_paused());
  }

  int keys = 0;
};

TEST_P(WorkersAt, APopLetsJobsWriteAndNotProducers) {
  EXPECT_THAT(client().ask("SET result 1"), is_refused());
  ASSERT_EQ(client().ask("BLPOP jobs 1"), R"(["jobs" "a"])");
  EXPECT_EQ(client().ask("SET result 1"), "OK");
  EXPECT_EQ(client().packet({"MULTI", "ZREM due a", "RPUSH other a", "EXEC"}).back(), "[1 1]");
  EXPECT_THAT(client().ask("RPUSH new job"), is_refused());
  EXPECT_THAT(client().ask("XADD new * f v"), is_refused());
  EXPECT_THAT(client().ask("EVAL return(redis.call('RPUSH','new','job')) 0"), is_refused());
  EXPECT_FALSE(is_paused());
}

TEST_P(WorkersAt, AWorkerRegistersBeforeItsFirstPop) {
  EXPECT_EQ(client().ask("SADD workers 1"), "1");
  EXPECT_EQ(client().packet({"MULTI", "HSET worker born 1", "EXEC"}).back(), "[1]");
  EXPECT_EQ(client().packet({"MULTI", "RPUSH other a", "ZREM due a", "EXEC"}).back(), "[1 1]");
  EXPECT_EQ(client().ask("BLMOVE jobs taken LEFT LEFT 1"), "\"a\"");
}

TEST_P(WorkersAt, AWorkerMayBeginWithAScript) {
  EXPECT_EQ(client().ask("EVAL return(redis.call('RPOPLPUSH','jobs','taken')) 0"), "\"d\"");
  EXPECT_EQ(client().ask("SET result 1"), "OK");
}

TEST_P(WorkersAt, WritesThatResembleARegistrationPauseNobody) {
  ASSERT_EQ(client().ask("DEL jobs"), "1");
  EXPECT_THAT(client().ask("ZADD later 1 job"), is_refused());
  EXPECT_THAT(fill(client(), "SADD {} 1"), testing::AllOf(testing::Gt(3), testing::Lt(9)));
  EXPECT_THAT(client().ask("BZPOPMIN due 1"), StartsWith(R"(["due")"));
}

TEST_P(WorkersAt, ADatabaseWithoutJobsHasNoReserve) {
  ASSERT_EQ(client().ask("DEL jobs due events"), "3");
  fill(client());
  EXPECT_THAT(client().ask("SADD workers 1"), is_refused());
}

TEST_P(WorkersAt, NoJobIsHandedOutUntilThereIsRoom) {
  auto worker = client();
  ASSERT_EQ(worker.ask("BLPOP jobs 1"), R"(["jobs" "a"])");
  for (int i = 0; i < 15 && !is_paused(); ++i) {
    add_key(worker);
  }
  ASSERT_TRUE(is_paused());
  EXPECT_THAT(
      worker.packet({"BLPOP jobs 0.3", "BLPOP jobs 0.01", "BLMOVE jobs taken LEFT LEFT 0.3",
                     "BZPOPMIN due 0.3", "XREADGROUP GROUP group me BLOCK 300 STREAMS events >"}),
      ElementsAre("nil", "nil", "nil", "nil", "nil"));
  EXPECT_THAT(worker.packet({"EVAL return(redis.call('RPOPLPUSH','jobs','taken')) 0", kTakeDueJob}),
              ElementsAre(is_refused(), is_refused()));
  EXPECT_THAT(worker.ask("XREADGROUP GROUP group me STREAMS events >"),
              StartsWith(GetParam() == "disk" ? "-DISKFULL" : "[["));
  EXPECT_THAT(worker.packet({"LLEN jobs", "ZCARD due", "RPOP jobs"}),
              ElementsAre("3", "3", "\"d\""));
  EXPECT_EQ(client().ask("EVAL return(redis.call('ZREM',KEYS[1],'c')) 1 due"), "1");
  EXPECT_EQ(client().ask("SET result 1"), "OK") << "a running job can finish";
  EXPECT_THAT(client().ask("KV.STATUS"), HasSubstr("Workers are paused at node 1"));

  const auto before = worker.count();
  worker.send("BLPOP jobs 0");
  cluster->run_for(10s);
  EXPECT_EQ(worker.count(), before);
  make_room();
  cluster->run_for(1s);
  EXPECT_EQ(worker.last(), R"(["jobs" "b"])");
  EXPECT_FALSE(is_paused());
}

struct WorkersOnDisk : PlacementFixture {};

TEST_F(WorkersOnDisk, PauseWithTheWriteThatNearlyUsesUpTheReserve) {
  start(1, [](Options& options) { options.main.partitions = 1; });
  TestClient worker(*cluster, 1, "main");
  ASSERT_EQ(worker.ask("RPUSH jobs a b"), "2");
  auto& node = *cluster->node(1).node;
  node.step(DiskSpace{{true, 8 * kLimit, kLimit, 0}}, cluster->now());
  ASSERT_EQ(worker.ask("BLPOP jobs 0.01"), R"(["jobs" "a"])");
  node.step(WriteDone{.missing_space = kLimit / 10 * 3 / 4}, cluster->now());
  EXPECT_EQ(worker.ask("BLPOP jobs 0.01"), "nil");
  node.step(WriteDone{.missing_space = kLimit / 4}, cluster->now());  // a checkpoint
  EXPECT_EQ(worker.ask("SET result 1"), "OK");
}

TEST_P(WorkersAt, TheEndOfTheReserveIsForTheConnectionThatHoldsAJob) {
  auto worker = client();
  auto scheduler = client();
  ASSERT_EQ(worker.ask("BLPOP jobs 1"), R"(["jobs" "a"])");
  ASSERT_EQ(scheduler.ask("EVAL return(redis.call('ZREM',KEYS[1],'a')) 1 due"), "1");
  const int tenths = GetParam() == "disk" ? 5 : 1;
  EXPECT_THAT(fill(client(), "ZADD {} 1 job"),
              testing::AllOf(testing::Gt(14 * tenths), testing::Lt(20 * tenths)));
  EXPECT_EQ(worker.ask("ZADD retry 1 a"), "1");
  EXPECT_EQ(scheduler.ask("LPUSH other a"), "1");
  EXPECT_THAT(scheduler.ask("LPUSH new job"), is_refused());
}

TEST_P(WorkersAt, ARetryMayUseTheEndOfTheReserve) {
  use_up_reserve();
  const auto ask = [&](const std::vector<std::string>& args) {
    return call(1, args, client().conn());
  };
  EXPECT_EQ(ask({"SADD", "_kombu.binding.celery", "celery"}), "1");
  EXPECT_EQ(ask({"LPUSH", "celery", kCeleryRetry}), "1");
  EXPECT_EQ(ask({"ZADD", "retry", "1", kSidekiqRetry}), "1");
  for (const auto* const job : {R"({"retries": 0, "root_id": "a", "delivery_tag": "b"})",
                                R"({"retries": 3})", R"({"jid":"a","args":[{"retry_count":1}]})"}) {
    EXPECT_THAT(ask({"LPUSH", "new", job}), is_refused()) << job;
  }
}

TEST_P(WorkersAt, ARetryWaitsBeyondTheReserve) {
  use_up_reserve();
  ASSERT_EQ(client().ask("SADD _kombu.binding.celery celery"), "1");
  auto worker = client();
  int sent = 0;
  for (const auto before = worker.count(); sent < 30 && worker.count() == before + sent; ++sent) {
    const auto queue = fmt::format("{:-<{}}", sent, kLimit / 200);
    cluster->send(1, worker.conn(), {"LPUSH", queue, kCeleryRetry});
    cluster->run_for(300ms);
    ASSERT_EQ(worker.last(), "1");
  }
  const auto replies = worker.count();
  worker.send("PING");
  cluster->run_for(20s);
  ASSERT_EQ(worker.count(), replies);
  EXPECT_THAT(client().packet({"SADD _kombu.binding.celery celery", "LPUSH celery job"}),
              ElementsAre("0", is_refused()))
      << "producers never wait";
  if (GetParam() == "keys") {
    EXPECT_EQ(call(1, {"LPUSH", "jobs", kCeleryRetry}, client().conn()), "4");
  }
  make_room();
  cluster->run_for(1s);
  EXPECT_EQ(worker.count(), replies + 2);
  EXPECT_EQ(worker.last(), "PONG");
  EXPECT_EQ(client().ask(fmt::format("LLEN {:-<{}}", sent - 1, kLimit / 200)), "1");
}

TEST_P(WorkersAt, BullMQEndsAJobDuringAPauseWithoutTakingTheNext) {
  ASSERT_EQ(client().packet(std::vector<std::string>(2, "BLMOVE jobs running RIGHT LEFT 1")).back(),
            "\"c\"");
  const auto finish = [&](const std::string& job, const std::string& comment) {
    const auto script =
        "redis.call('LREM', 'running', 1, ARGV[1]) redis.call('SADD', ARGV[1], 1) " + comment + R"(
        if (ARGV[2] == "1") then return redis.call('RPOPLPUSH', 'jobs', 'running') end return 0)";
    return call(1, {"EVAL", script, "0", job, "1"}, client().conn());
  };
  const std::string comment = "-- Try to get next job to avoid an extra roundtrip";
  use_up_reserve();
  EXPECT_THAT(finish("d", ""), is_refused()) << "other scripts keep their arguments";
  EXPECT_EQ(finish("d", comment), "0");
  EXPECT_THAT(client().packet({"SCARD d", "LRANGE running 0 -1", "LLEN jobs"}),
              ElementsAre("1", R"(["c"])", "1"));
  make_room();
  cluster->run_for(1s);
  EXPECT_EQ(finish("c", comment), "\"b\"");
}

INSTANTIATE_TEST_SUITE_P(Limits, WorkersAt, testing::Values("disk", "keys", "own", "shared"),
                         [](const auto& one) { return one.param; });

struct PlacedWorkers : PlacementFixture {
  void SetUp() override {
    start(4, [](Options& options) { options.main.partitions = 1; });
    ASSERT_EQ(in(1).ask("KV.KEYSPACE ALTER main replicas=3"), "OK");
    settle();
    in(1).packet({"RPUSH jobs a b c d e", "SET other " + std::string(20'000, 'v')});
  }
  TestClient in(std::uint32_t at) { return {*cluster, at, "main"}; }
  void limit(int bytes) {
    ASSERT_EQ(in(1).ask(fmt::format("KV.KEYSPACE ALTER main maxmemory={}", bytes)), "OK");
    cluster->run_for(1s);
  }
};

TEST_F(PlacedWorkers, APopAtOneNodeLetsItsJobWriteAtAll) {
  limit(20'000);
  ASSERT_EQ(in(1).ask("BLPOP jobs 1"), R"(["jobs" "a"])");
  cluster->run_for(1s);
  for (const auto at : nodes) {
    EXPECT_EQ(in(at).ask(fmt::format("SET result{} 1", at)), "OK") << at;
  }
}

TEST_F(PlacedWorkers, RegisterAtEveryNodeUnderTheSharedLimit) {
  ASSERT_EQ(in(1).ask("CONFIG SET maxmemory 20000"), "OK");
  cluster->run_for(1s);
  for (const auto at : nodes) {
    EXPECT_EQ(in(at).ask(fmt::format("SADD workers {}", at)), "1") << at;
    EXPECT_THAT(in(at).ask("SET cached 1"), is_refused()) << at;
  }
}

// A pop that only waits is unknown to the leader, which judges the script.
TEST_F(PlacedWorkers, ADueJobStaysScheduledBeyondTheSharedReserve) {
  ASSERT_EQ(in(1).packet({"ZADD due 1 a 2 b 3 c 4 d", "CONFIG SET maxmemory 10000"}).back(), "OK");
  cluster->run_for(1s);
  for (const auto at : nodes) {
    EXPECT_THAT(in(at).ask(kTakeDueJob), is_refused()) << at;
  }
  EXPECT_EQ(in(1).ask("EVAL return(redis.call('ZREM',KEYS[1],'a')) 1 due"), "1") << "as in Redis";
  EXPECT_EQ(in(1).ask("ZCARD due"), "3");
}

TEST_F(PlacedWorkers, ARetryGetsTheReplyOfRedisWithoutAPop) {
  ASSERT_EQ(in(1).ask("CONFIG SET maxmemory 10000"), "OK");
  cluster->run_for(1s);
  for (const auto at : nodes) {
    EXPECT_THAT(call(at, {"LPUSH", "jobs", kCeleryRetry}, in(at).conn()), is_refused()) << at;
  }
}

TEST_F(PlacedWorkers, PauseAndContinueAtEveryNode) {
  limit(10'000);
  std::vector<TestClient> workers;
  for (const auto at : nodes) {
    auto& worker = workers.emplace_back(in(at));
    EXPECT_EQ(worker.ask("BLPOP jobs 0.2"), "nil") << at;
    worker.send("BLPOP jobs 0");
  }
  cluster->run_for(10s);
  EXPECT_EQ(in(1).ask("LLEN jobs"), "5");
  ASSERT_EQ(in(1).ask("DEL other"), "1");
  cluster->run_for(1s);
  for (const auto& worker : workers) {
    EXPECT_THAT(worker.last(), StartsWith(R"(["jobs")"));
  }
}

}  // namespace kvorum::node::workers_test
