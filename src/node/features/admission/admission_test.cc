#include "node/features/admission/admission.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <tuple>

#include "kv/machine/test_log.h"
#include "node/dispatch/test_dispatch.h"

namespace kvorum::node::admission_test {
namespace {

using enum WriteLimit;
using testing::ElementsAre;
using testing::StartsWith;

enum class WritePath : std::uint8_t {
  kPlain,
  kBatch,  // behind a command of the same name
  kGeneral,
  kTransaction,  // the limit is reached before EXEC
  kScript,
  kOnce,
  kOnceOpen,
  kLeaderless,
  kOffered,  // by an origin that knows other hosts
  kForwarded,
  kReadmitted,
};
constexpr std::size_t kPaths = static_cast<std::size_t>(WritePath::kReadmitted) + 1;

struct Row {
  std::optional<WriteLimit> limit;
  std::string_view verdicts;  // in the order of WritePath: (w)aits, is (r)efused, or proceeds
};

// A write at maxmemory is refused only after a leader has confirmed the size, and here none does.
// A script meets maxmemory and the limit for keys when it writes. Only a whole node can fall behind
// with its journal, so node/tests/leaderless/journal_limit_test.cc covers that limit.
// clang-format off
constexpr std::array kRows = {
    // plain, batch, general, transaction, script, KV.ONCE, its OPEN, leaderless, offered,
    // forwarded, readmitted
    Row{std::nullopt, "..........."},
    Row{kPause,       "wwwwwwww..."},
    Row{kBusyScript,  "r.rrrr....."},
    Row{kKeyEviction, "wwwwww.w..."},
    Row{kOutboxes,    ".........w."},
    Row{kMaxmemory,   "wwww.w...w."},
    Row{kOnceRoom,    "......r...."},
    Row{kDisk,        "rrrrrrrrrrr"},
    Row{kKeyLimit,    "rrrr.r.r.rr"},
    Row{kPermits,     "wwwwwwww..."},
};
// clang-format on

class AdmissionTest : public DispatchFixture, private AdmissionObserver {
 protected:
  void SetUp() override {
    DispatchFixture::SetUp();
    session.login.may_do_all = true;
    session.keyspace = keyspace("main").id;
    terms_.partition = keyspace("main").first_partition;
    dispatch.dispatcher.set_observer(this);
    peer_up(hello(2));
  }
  void TearDown() override { session.queue.clear(); }  // its requests refer to the modules

  void reach(WriteLimit limit) {
    switch (limit) {
      case kPause:
        return pause_writes();
      case kBusyScript:
        admission.busy.threshold_ms() = 1;
        return receive(RunningScriptNotice{.elapsed_ms = 2}, {terms_.partition});
      case kKeyEviction:
      case kKeyLimit:
        receive(KeyPressure{.limit = 100, .used = 200, .evicts = limit == kKeyEviction});
        return admission.key_limit.drain();
      case kOutboxes:
        return sessions.throttle(SIZE_MAX);
      case kJournal:
        FAIL() << "this fixture has no disk";
      case kMaxmemory:
        return eviction.limit.configure(1, {});
      case kOversized:
        FAIL() << "it depends on the write: see node/tests/limits/eviction_test.cc";
      case kOnceRoom:
        return store_once_replies();
      case kDisk:
        return disk.on_space({.low = true, .room = 0});
      case kPermits:
        options.write_window_bytes = 16;
        return admission.permits.tick();
    }
  }

  // What has to happen before the limit is reached.
  void prepare(WritePath path) {
    if (path == WritePath::kBatch) {
      ASSERT_EQ(submit({"HSET", "h", "f", "v"}), '.');
      ASSERT_TRUE(dispatch.batch.accepts(session, std::vector<ByteView>{"HSET", "h", "g", "v"}));
    } else if (path == WritePath::kTransaction) {
      send({"MULTI"});
      send({"SET", "k", "v"});
      ASSERT_THAT(replies(), ElementsAre("OK", "QUEUED"));
    } else if (path == WritePath::kLeaderless) {
      session.keyspace = keyspace("fast").id;
    } else if (path == WritePath::kReadmitted) {
      routed_ = dispatch.router.route(session, set_, {}).value();
      encode(set_, routed_->saved_command);
    }
  }

  char write(WritePath path) {
    switch (path) {
      case WritePath::kPlain:
      case WritePath::kLeaderless:
        return submit({"SET", "k", "v"});
      case WritePath::kBatch:
        return submit({"HSET", "h", "g", "v"});
      case WritePath::kGeneral:
        return submit({"SET", "k", "v", "NX"});
      case WritePath::kTransaction:
        return submit({"EXEC"});
      case WritePath::kScript:
        return submit({"EVAL", "redis.call('SET', KEYS[1], 'v')", "1", "k"});
      case WritePath::kOnce:
        return submit({"KV.ONCE", "1", "2", "SET", "k", "v"});
      case WritePath::kOnceOpen:
        return submit({"KV.ONCE", "OPEN", "9"});
      case WritePath::kOffered:
        return dispatch.replica.declines(session, set_) ? 'r' : '.';
      case WritePath::kForwarded:
        return verdict_of(dispatch.replica.admit(session, set_, terms_, false, now().mono));
      case WritePath::kReadmitted:
        break;
    }
    return verdict_of(dispatch.replica.readmit(session, *routed_));
  }

  char submit(const std::vector<ByteView>& args) {
    is_routed_ = false;
    send(args);
    leaderless.coordinator.flush();
    const bool has_gate = std::ranges::any_of(session.queue, [](const Pending& pending) {
      return pending.request->kind == Request::Kind::kGate;
    });
    if (has_gate || session.settings > 0) {
      return 'w';
    }
    return is_routed_ ? '.' : 'r';
  }

  Command set_{.op = Op::kSet, .args = {"k", "v"}};

 private:
  static char verdict_of(const Result<RequestPtr>& request) {
    if (!request) {
      return 'r';
    }
    return *request == nullptr ? 'w' : '.';
  }
  void on_admitted(const Session&, const Command&, Request&) override { is_routed_ = true; }

  void receive(const auto& message, const std::vector<PartitionId>& about = {}) {
    ASSERT_TRUE(cluster.query_router.route(make_query(NodeId(2), NodeId(1), message, about)));
  }
  void pause_writes() {
    NoReply nobody;
    admission.pause.begin(std::vector<ByteView>{"1000", "WRITE"}, nobody);
  }
  void store_once_replies() {
    options.memory_budget = 1;
    kv::TestLog log(const_cast<kv::Machine&>(partitions.find(terms_.partition)->machine()));
    log.apply({Op::kSet, {"long", Bytes(once_reply_limit(options.memory_budget) / 4, 'v')}});
    for (int client = 1; client <= 4; ++client) {
      log.apply({Op::kOpenClient, {}, 0, client});
      log.apply({Op::kOnce, {kv::Spec{Op::kGetEx, {"long"}}.encoded(), "0"}, 0, client, 1});
    }
  }

  Terms terms_;
  RequestPtr routed_;
  bool is_routed_ = false;
};

struct AdmissionTable : AdmissionTest,
                        testing::WithParamInterface<std::tuple<std::size_t, std::size_t>> {};

TEST_P(AdmissionTable, EachLimitStopsExactlyThePathsOfItsRow) {
  const auto [row, column] = GetParam();
  const auto& [limit, verdicts] = kRows.at(row);
  const auto path = static_cast<WritePath>(column);
  prepare(path);
  if (limit) {
    reach(*limit);
  }
  EXPECT_EQ(write(path), verdicts.at(column)) << testing::PrintToString(replies());
}

INSTANTIATE_TEST_SUITE_P(LimitsAndPaths, AdmissionTable,
                         testing::Combine(testing::Range<std::size_t>(0, kRows.size()),
                                          testing::Range<std::size_t>(0, kPaths)));

TEST_F(AdmissionTest, TheEarlierLimitDecides) {
  for (const auto limit : {kPermits, kKeyLimit, kDisk, kBusyScript}) {
    reach(limit);
    if (limit != kPermits) {
      EXPECT_EQ(write(WritePath::kPlain), 'r');
    }
  }
  EXPECT_THAT(replies(), ElementsAre(StartsWith("-OOM keyspace 'main' cannot add keys"),
                                     StartsWith("-DISKFULL"), StartsWith("-BUSY")));
  reach(kPause);
  EXPECT_EQ(write(WritePath::kPlain), 'w');
}

TEST_F(AdmissionTest, LimitsOnSpaceStopNeitherReadsNorDeletions) {
  for (const auto limit : {kMaxmemory, kDisk, kKeyLimit, kPermits}) {
    reach(limit);
  }
  EXPECT_EQ(submit({"DEL", "k"}), '.');
  EXPECT_EQ(submit({"GET", "k"}), '.');
}

TEST_F(AdmissionTest, AForwardedWriteTimesOutWithTheErrorOfItsLimit) {
  reach(kMaxmemory);
  EXPECT_EQ(admission.timeout_error(session, set_).code, ErrorCode::kOom);
  reach(kOutboxes);
  EXPECT_EQ(admission.timeout_error(session, set_).code, ErrorCode::kBusy);
}

}  // namespace
}  // namespace kvorum::node::admission_test
