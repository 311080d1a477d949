// The workers of a job queue at each limit.
#include "base/checksum.h"
#include "node/features/admission/worker_list.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::workers_test {

using testing::AllOf;
using testing::AnyOf;
using testing::ElementsAre;
using testing::Ge;
using testing::HasSubstr;
using testing::Le;
using testing::Not;
using testing::StartsWith;

constexpr std::size_t kLimit = std::size_t{2} << 20;
constexpr const char* kPush = "RPUSH {} 1";
constexpr const char* kTakeDueJob =
    "local job = redis.call('ZRANGE', KEYS[1], 0, 0)[1] redis.call('ZREM', KEYS[1], job) return "
    "job";

auto is_refused() { return AnyOf(StartsWith("-OOM"), StartsWith("-DISKFULL")); }
auto succeeds() { return Not(AnyOf(StartsWith("-"), "no reply")); }

struct WorkersAt : PlacementFixture, testing::WithParamInterface<std::string> {
  // Ends at the limit, with the reserve nearly unused.
  void SetUp() override {
    start(1, [](Options& options) {
      options.main.partitions = 1;
      options.key_memory_limit = GetParam() == "keys" ? kLimit : 0;
    });
    auto producer = client("producer");
    producer.packet({"RPUSH jobs a b c d", "ZADD due 1 a 2 b 3 c", "XADD events 1-1 f v",
                     "XGROUP CREATE events group 0"});
    producer.packet(std::vector<std::string>(60, "RPUSH many a"));
    producer.packet(std::vector<std::string>(5, "RPUSH large " + large_job));
    if (is_disk()) {
      set_missing_space(0);
    } else if (GetParam() == "own") {
      producer.ask(fmt::format("KV.KEYSPACE ALTER main maxmemory={}", kLimit));
    } else if (GetParam() == "shared") {
      producer.ask(fmt::format("CONFIG SET maxmemory {}", kLimit));
    }
    while (keys < 300 && producer.ask("RPUSH probe 1") == "1") {
      producer.ask("DEL probe");
      add_key(producer);
    }
  }
  static bool is_disk() { return GetParam() == "disk"; }
  TestClient client(ByteView address = "worker") {
    return {*cluster, 1, "main", Door::kLogin, address};
  }
  void set_missing_space(std::uint64_t bytes) {
    cluster->node(1).node->step(DiskSpace{{true, 8 * kLimit, kLimit, bytes}}, cluster->now());
  }
  static std::string key(int number) { return fmt::format("{:_<{}}", number, kLimit / 200); }
  // Adds a twentieth of the reserve.
  std::string add_key(TestClient& writer, const std::string& form = "SET {} 1") {
    auto reply = writer.ask(fmt::format(fmt::runtime(form), key(++keys)));
    cluster->run_for(110ms);
    return reply;
  }
  // Returns how many percent of the reserve it has added.
  int fill(TestClient writer, const std::string& form = "SET {} 1") {
    int added = 0;
    while (added < 300 && !add_key(writer, form).starts_with('-')) {
      ++added;
    }
    return 5 * added;
  }
  bool is_paused() { return client().ask("INFO memory").contains("workers_paused:1"); }
  void pause(TestClient& worker) {
    ASSERT_EQ(worker.ask("BLPOP jobs 1"), R"(["jobs" "a"])");
    int used = 0;
    for (; used < 75 && !is_paused(); used += 5) {
      add_key(worker);
    }
    ASSERT_THAT(used, AllOf(Ge(50), Le(65)));
  }

  int keys = 0;
  std::string large_job = std::string(6000, 'j');
};

TEST_P(WorkersAt, EachWriteStopsAtItsShareOfTheReserve) {
  const auto is_near = [](int share) { return AllOf(Ge(share - 10), Le(share + 5)); };
  const int for_running_jobs = is_disk() ? 5 : 1;
  auto holder = client();
  EXPECT_EQ(fill(client("producer"), kPush), 0);
  EXPECT_EQ(fill(client("producer"), "XADD {} * f v"), 0);
  EXPECT_EQ(fill(client("producer"), "ZADD {} 1 job"), 0) << "with its name, the set has over 1 KB";
  int used = fill(client("producer"));
  EXPECT_THAT(used, is_near(20));
  holder.packet(std::vector<std::string>(60, "LPOP many"));
  EXPECT_THAT(used += fill(client(), kPush), is_near(40));
  EXPECT_FALSE(is_paused());
  EXPECT_THAT(used += fill(client()), is_near(80 * for_running_jobs));
  EXPECT_THAT(used += fill(holder, kPush), is_near(100 * for_running_jobs));
}

TEST_P(WorkersAt, AWriteThatTakesAnElementOutIsNoEnqueue) {
  auto other = client("other");
  EXPECT_THAT(other.packet({"MULTI", "RPUSH new a", "LTRIM new 0 9", "EXEC"}).back(),
              AnyOf(HasSubstr("OOM"), HasSubstr("DISKFULL")));
  EXPECT_THAT(other.ask("EVAL return(redis.call('RPUSH','new','job')) 0"), is_refused());
  EXPECT_EQ(other.packet({"MULTI", "ZREM due a", "RPUSH new a", "EXEC"}).back(), "[1 1]");
}

TEST_P(WorkersAt, ANewWorkerStartsAlthoughOthersHaveUsedTheirShares) {
  ASSERT_EQ(client().ask("BLPOP jobs 1"), R"(["jobs" "a"])");
  fill(client(), kPush);
  for (const auto* const address : {"new", "worker"}) {
    auto starting = client(address);
    const auto name = std::string(address);
    EXPECT_EQ(
        call(1,
             {"EVAL", "redis.call('SADD', KEYS[1], 1) return redis.call('ZADD', KEYS[2], 1, 1)",
              "2", name + "set", name + "deadlines"},
             starting.conn()),
        "1");
    EXPECT_EQ(starting.ask("SET " + name + "lock 1 NX EX 99"), "OK");
    EXPECT_EQ(starting.packet({"MULTI", "HSET " + name + " born 1", "EXEC"}).back(), "[1]");
  }
  auto other = client("other");
  int accepted = 0;
  while (accepted < 40 && other.ask(fmt::format("SET small{} 1", accepted)) == "OK") {
    ++accepted;
  }
  EXPECT_EQ(accepted, 32);
  EXPECT_EQ(client("new").ask("BLMOVE jobs taken LEFT LEFT 1"), "\"b\"");
}

TEST_P(WorkersAt, AWorkerMayBeginWithAScript) {
  ASSERT_LE(fill(client()), 25);
  EXPECT_EQ(client().ask("EVAL return(redis.call('RPOPLPUSH','jobs','taken')) 0"), "\"d\"");
  EXPECT_GE(fill(client()), 50);
}

TEST_P(WorkersAt, ADatabaseWithoutJobsHasNoReserve) {
  ASSERT_EQ(client().ask("DEL jobs due events many large"), "5");
  fill(client());
  EXPECT_THAT(client("new").ask("SADD workers 1"), is_refused());
}

TEST_P(WorkersAt, NoJobIsHandedOutDuringAPause) {
  auto worker = client();
  ASSERT_NO_FATAL_FAILURE(pause(worker));
  EXPECT_THAT(
      worker.packet({"BLPOP jobs 0.3", "BLPOP jobs 0.01", "BLMOVE jobs taken LEFT LEFT 0.3",
                     "BZPOPMIN due 0.3", "XREADGROUP GROUP group me BLOCK 300 STREAMS events >"}),
      ElementsAre("nil", "nil", "nil", "nil", "nil"));
  EXPECT_THAT(worker.ask("EVAL return(redis.call('RPOPLPUSH','jobs','taken')) 0"), is_refused());
  EXPECT_THAT(worker.ask("XREADGROUP GROUP group me STREAMS events >"),
              StartsWith(is_disk() ? "-DISKFULL" : "[["));
  EXPECT_THAT(worker.packet({"LLEN jobs", "RPOP jobs", "EVAL return(redis.call('RPOP','jobs')) 0"}),
              ElementsAre("3", "\"d\"", "\"c\""));
  EXPECT_EQ(call(1, {"EVAL", kTakeDueJob, "1", "due"}, worker.conn()), "\"a\"");
  EXPECT_EQ(client().ask("SET result 1"), "OK") << "a running job can finish";
  EXPECT_THAT(client().ask("KV.STATUS"), HasSubstr("Workers are paused at node 1"));
  EXPECT_THAT(client().ask("INFO health"), HasSubstr("that applies to all enqueues"));
}

TEST_P(WorkersAt, APauseEndsAlthoughProducersKeepTheirShare) {
  auto worker = client();
  ASSERT_NO_FATAL_FAILURE(pause(worker));
  const auto before = worker.count();
  worker.send("BLPOP jobs 0");
  auto lower_to = [&, deleted = 0](int percent) mutable {
    is_disk() ? set_missing_space(kLimit / 1000 * percent) : void();
    for (; deleted < (60 - percent) / 5; ++deleted) {
      client().ask("DEL " + key(keys - deleted));
    }
    cluster->run_for(2s);
  };
  lower_to(55);
  EXPECT_THAT(client("new").ask("SADD workers 1"), is_refused());
  EXPECT_EQ(worker.count(), before);
  EXPECT_TRUE(is_paused());
  lower_to(40);
  EXPECT_EQ(worker.last(), R"(["jobs" "b"])");
  EXPECT_FALSE(is_paused());
}

TEST_P(WorkersAt, AScriptTakesNoJobThatCouldNotBePutBack) {
  auto holder = client();
  holder.packet(std::vector<std::string>(60, "LPOP many"));
  fill(client());
  fill(holder, kPush);
  const auto take = [&](ByteView address) {
    return call(1, {"EVAL", kTakeDueJob, "1", "due"}, client(address).conn());
  };
  EXPECT_THAT(take("worker"), is_refused());
  EXPECT_EQ(client().ask("ZCARD due"), "3");
  if (!is_disk()) {  // where every script is refused by now
    EXPECT_EQ(take("other"), "\"a\"");
    EXPECT_EQ(client().ask("EVAL return(redis.call('ZREM','due','b')) 0"), "1");
    EXPECT_EQ(client().ask("EVAL redis.call('LREM','jobs',1,'d');return('x') 0"), "\"x\"");
  }
  EXPECT_EQ(client().ask("ZREM due c"), "1");
}

TEST_P(WorkersAt, OneConnectionOfAPoolPutsBackAllRunningJobs) {
  std::string push = "RPUSH large";
  for (int i = 0; i < 4; ++i) {
    ASSERT_THAT(client().ask("BLPOP large 1"), StartsWith(R"(["large")"));
    push += " " + large_job;
  }
  auto last = client();
  ASSERT_THAT(last.ask("BLPOP large 1"), StartsWith(R"(["large")"));
  push += " " + large_job;
  fill(client(), kPush);
  EXPECT_THAT(client().ask(push), is_refused()) << "that connection has taken nothing";
  EXPECT_EQ(last.ask(push), "5");
  EXPECT_THAT(fill(last, kPush), AllOf(Ge(20), Le(30))) << "twice the jobs, and 4 KB for each";
  EXPECT_EQ(last.ask("ZADD retry 1 " + large_job), "1") << "pushes leave room for a retry";
}

TEST_P(WorkersAt, OnlyAWorkersCeleryRetryIsAdmittedByItsContent) {
  auto worker = client();
  ASSERT_NO_FATAL_FAILURE(pause(worker));
  const auto push = [&](ByteView address, const std::string& job) {
    return call(1, {"LPUSH", fmt::format("queue{}", ++keys), job}, client(address).conn());
  };
  const std::string retry = R"({"retries": 1, "root_id": "a", "delivery_tag": "b"})";
  EXPECT_EQ(push("worker", retry), "1");
  EXPECT_THAT(push("producer", retry), is_refused());
  for (const auto* const job :
       {R"({"retries": 0, "root_id": "a", "delivery_tag": "b"})", R"({"retries": 3})",
        R"({"jid":"a","failed_at":1,"retry_count":0})"}) {
    EXPECT_THAT(push("worker", job), is_refused()) << job;
  }
}

INSTANTIATE_TEST_SUITE_P(Limits, WorkersAt, testing::Values("disk", "keys", "own", "shared"),
                         [](const auto& one) { return one.param; });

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

// One of the four nodes has no replica.
struct PlacedWorkers : PlacementFixture {
  void SetUp() override {
    start(4, [](Options& options) { options.main.partitions = 1; });
    ASSERT_EQ(in(1).ask("KV.KEYSPACE ALTER main replicas=3"), "OK");
    settle();
    in(1).packet({"RPUSH jobs a b c d e f g h i j", "SET other " + std::string(30'000, 'v')});
    cluster->run_for(2s);
  }
  TestClient in(std::uint32_t at, ByteView address = "worker") {
    return {*cluster, at, "main", Door::kLogin, address};
  }
  void admin(const std::string& line) {
    ASSERT_EQ(in(1).ask(line), "OK");
    cluster->run_for(1s);
  }
  void limit(int bytes = 20'000) {
    admin(fmt::format("KV.KEYSPACE ALTER main maxmemory={}", bytes));
  }
  // Whether it can take 63% of the reserve of a limit of 20,000 bytes.
  bool is_worker(std::uint32_t at, ByteView address = "worker") {
    const auto replies =
        in(at, address).packet({"SET result " + std::string(1200, 'v'), "DEL result"});
    cluster->run_for(300ms);
    return replies.at(0) == "OK";
  }
  void expect_jobs_at_every_node() {
    for (const auto at : nodes) {
      EXPECT_THAT(in(at).ask("BLPOP jobs 1"), StartsWith(R"(["jobs")")) << at;
    }
  }
  void report_from_node2(const WorkerReport& report) {
    cluster->node(1).node->step(make_query(NodeId(2), NodeId(1), report), cluster->now());
  }
  static ClientKey key_of(ByteView address) {
    return {KeyspaceId(), joined_checksum("default", address)};
  }
};

TEST_F(PlacedWorkers, APopAtAnyNodeMakesAWorkerAtAll) {
  limit();
  for (const auto at : {outsider(1), holders(1).back()}) {
    for (const std::string pop :
         {"BLPOP jobs 1", "BLPOP idle 0.01", "EVAL return(redis.call('LPOP',KEYS[1])) 1 jobs"}) {
      const auto address = fmt::format("host{}-{}", at, pop.size());
      ASSERT_FALSE(is_worker(at, address));
      ASSERT_THAT(in(at, address).ask(pop), succeeds());
      cluster->run_for(20ms);
      for (const auto other : nodes) {
        EXPECT_TRUE(is_worker(other, address)) << pop << " at " << at << ", seen at " << other;
      }
    }
  }
}

TEST_F(PlacedWorkers, AnotherUserAtTheSameAddressIsNoWorker) {
  admin("ACL SETUSER app on >secret ~* +@all");
  limit();
  ASSERT_THAT(in(1).ask("BLPOP jobs 1"), succeeds());
  auto app = in(1);
  ASSERT_EQ(app.ask("AUTH app secret"), "OK");
  EXPECT_THAT(app.ask("RPUSH jobs new"), is_refused());
  EXPECT_EQ(in(1).ask("RPUSH jobs new"), "10");
}

TEST_F(PlacedWorkers, ARestartedNodeLearnsTheWorkers) {
  limit();
  ASSERT_THAT(in(1).ask("BLPOP jobs 1"), succeeds());
  cluster->crash(2);
  cluster->run_for(1s);
  cluster->start(2);
  cluster->run_for(3s);
  EXPECT_TRUE(is_worker(2));
}

TEST_F(PlacedWorkers, AWorkerIsForgottenAnHourAfterItsLastPop) {
  limit();
  WorkerReport report;
  report.idle[key_of("worker")] = WorkerList::kLifetime - 2s;
  report_from_node2(report);
  EXPECT_TRUE(is_worker(1));
  cluster->run_for(3s + WorkerList::kInterval);
  EXPECT_FALSE(is_worker(1));
}

TEST_F(PlacedWorkers, AFullListForgetsTheWorkersThatAreIdleLongest) {
  limit();
  WorkerReport report;
  for (std::size_t i = 0; i < WorkerList::kMaxWorkers; ++i) {
    report.idle[key_of(fmt::format("old{}", i))] = std::chrono::minutes(40);
  }
  report_from_node2(report);
  EXPECT_TRUE(is_worker(1, "old7"));
  ASSERT_THAT(in(1).ask("BLPOP jobs 1"), succeeds());
  EXPECT_TRUE(is_worker(1));
  EXPECT_FALSE(is_worker(1, "old7"));
}

TEST_F(PlacedWorkers, AWriteThatAddsNothingRunsAtEveryNode) {
  limit();
  for (const auto at : nodes) {
    auto other = in(at, "other");
    EXPECT_EQ(other.ask("SET other " + std::string(30'000, 'w')), "OK") << at;
    EXPECT_THAT(other.ask("SET other " + std::string(32'000, 'w')), is_refused()) << at;
    EXPECT_THAT(other
                    .packet({"MULTI", "DEL jobs",
                             "EVAL return(redis.call('SET',KEYS[1],ARGV[1])) 1 new " +
                                 std::string(2000, 'v'),
                             "EXEC"})
                    .back(),
                AllOf(StartsWith("-EXECABORT"), HasSubstr("OOM")))
        << at;
    EXPECT_THAT(other.packet({"STRLEN other", "LLEN jobs"}), ElementsAre("30000", "10"));
  }
}

TEST_F(PlacedWorkers, NeitherALoweredLimitNorARestartPausesThem) {
  limit();
  expect_jobs_at_every_node();
  EXPECT_THAT(in(1, "producer").ask("RPUSH jobs new"), is_refused());
  restart_all();
  cluster->run_for(2s);
  expect_jobs_at_every_node();
  EXPECT_TRUE(is_worker(outsider(1)));
}

TEST_F(PlacedWorkers, TheMarkFallsWithTheUsage) {
  limit();
  ASSERT_THAT(in(1).ask("BLPOP jobs 1"), succeeds());
  admin("SET other " + std::string(22'000, 'v'));
  cluster->run_for(2 * WorkerList::kInterval);
  for (const auto at : nodes) {
    EXPECT_TRUE(is_worker(at)) << at;
    EXPECT_THAT(in(at).ask("SET result " + std::string(1700, 'v')), is_refused()) << at;
  }
}

TEST_F(PlacedWorkers, ScriptsMayKeepOneMoreLimitOfFinishedJobs) {
  limit();
  const std::string finish =
      "redis.call('RPOPLPUSH', KEYS[1], KEYS[1]) return redis.call('SET', KEYS[2], ARGV[1])";
  const auto run = [&](std::uint32_t job) {
    const auto at = job % 4 + 1;
    return call(
        at, {"EVAL", finish, "2", "jobs", fmt::format("kept{:02}", job), std::string(1500, 'v')},
        in(at).conn());
  };
  std::uint32_t finished = 0;
  while (finished < 20 && run(finished) == "OK") {
    ++finished;
  }
  EXPECT_EQ(finished, 13U);
  cluster->run_for(1s);
  expect_jobs_at_every_node();
}

TEST_F(PlacedWorkers, DueJobsGrowOnTheirWayToTheQueueWithoutCausingAPause) {
  constexpr int kJobs = 40;
  for (int i = 0; i < 2 * kJobs; ++i) {
    ASSERT_EQ(in(1).ask(fmt::format("ZADD due 1 {:020}", i)), "1");
  }
  cluster->run_for(2s);
  limit();
  for (const auto at : {outsider(1), holders(1).back()}) {
    auto scheduler = in(at, "scheduler");
    for (int i = 0; i < kJobs; ++i) {
      ASSERT_THAT(call(at, {"EVAL", kTakeDueJob, "1", "due"}, scheduler.conn()), succeeds());
      cluster->run_for(250ms);  // an idle lane closes
      ASSERT_THAT(scheduler.ask("LPUSH jobs " + std::string(120, 'j')), succeeds()) << at << i;
    }
    EXPECT_THAT(in(at, "scheduler").ask("LPUSH jobs new"), is_refused());
  }
  cluster->run_for(1s);
  expect_jobs_at_every_node();
}

TEST_F(PlacedWorkers, OneHugeWritePausesThemUntilItIsDeletedAndLosesNoJob) {
  limit(40'000);
  std::vector<TestClient> workers;
  for (const auto at : nodes) {
    ASSERT_THAT(workers.emplace_back(in(at)).ask("BLPOP jobs 1"), succeeds());
  }
  admin("SET huge " + std::string(30'000, 'v'));
  cluster->run_for(1s);
  for (auto& worker : workers) {
    EXPECT_THAT(worker.ask("LPUSH jobs returned"), succeeds());
    EXPECT_EQ(worker.ask("BLPOP jobs 0.2"), "nil");
    worker.send("BLPOP jobs 0");
  }
  cluster->run_for(10s);
  EXPECT_EQ(in(1).ask("LLEN jobs"), "10");
  ASSERT_EQ(in(1).ask("DEL huge"), "1");
  cluster->run_for(1s);
  for (const auto& worker : workers) {
    EXPECT_THAT(worker.last(), StartsWith(R"(["jobs")"));
  }
}

TEST_F(PlacedWorkers, RegisterAtEveryNodeUnderTheSharedLimit) {
  admin("CONFIG SET maxmemory 20000");
  for (const auto at : nodes) {
    auto worker = in(at);
    EXPECT_EQ(worker.ask(fmt::format("SADD workers {}", at)), "1") << at;
    EXPECT_THAT(worker.ask("RPUSH jobs new"), is_refused()) << at;
  }
  EXPECT_EQ(in(outsider(1)).ask("LMOVE jobs taken LEFT LEFT"), "\"a\"");
}

TEST_F(PlacedWorkers, WithoutAQueueEveryNodeRepliesLikeRedisUnderTheSharedLimit) {
  ASSERT_EQ(in(1).ask("DEL jobs"), "1");
  admin("CONFIG SET maxmemory 20000");
  for (const auto at : nodes) {
    auto client = in(at);
    EXPECT_THAT(client.packet({"SADD workers 1", "SET other 1", "MULTI", "SET a 1", "DISCARD"}),
                ElementsAre(is_refused(), is_refused(), "OK", is_refused(), "OK"))
        << at;
    EXPECT_THAT(client.ask("EVAL return(redis.call('RPUSH','jobs',1)) 0"),
                AllOf(HasSubstr("OOM"), Not(HasSubstr("Keyspace"))))
        << at;
  }
}

TEST(WorkersDuringAnUpgrade, UseTheReserveAtEveryNodeWithoutNewFormats) {
  TestCluster cluster(3, 1, [](Options& options) { options.main.partitions = 1; });
  cluster.old_programs = {3};
  for (const std::uint32_t id : {1U, 2U, 3U}) {
    cluster.crash(id);
    cluster.start(id);
  }
  cluster.intercept = [](const Query& query) {
    EXPECT_NE(Reader(query.command).fixed<PeerOp>(), PeerOp::kWorkers);
    return false;
  };
  cluster.wait_leader();
  TestClient admin(cluster, 1, "main");
  ASSERT_THAT(admin.packet({"RPUSH jobs a b", "SET other " + std::string(30'000, 'v')}),
              ElementsAre("2", "OK"));
  cluster.run_for(1s);
  ASSERT_EQ(admin.ask("KV.KEYSPACE ALTER main maxmemory=20000"), "OK");
  cluster.run_for(1s);
  ASSERT_THAT(admin.ask("BLPOP jobs 1"), succeeds());
  const std::string result(1200, 'v');
  TestClient job(cluster, 2, "main");
  EXPECT_THAT(job.ask("RPUSH jobs new"), is_refused());
  EXPECT_EQ(job.ask("SET result " + result), "OK");
  EXPECT_EQ(job.ask("DEL result"), "1");
  EXPECT_EQ(job.packet({"MULTI", "HSET results a " + result, "EXEC"}).back(), "[1]");
  EXPECT_THAT(job.ask("SET result " + result), is_refused());
}

}  // namespace kvorum::node::workers_test
