// The copy and the verification of a split, and what repeats or cancels them.
#include <gmock/gmock.h>

#include "kv/machine/divide.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/keys.h"
#include "node/tests/split_reports.h"

namespace kvorum::node::split_copy_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using Records = std::map<std::pair<PartitionId, Bytes>, Bytes>;

constexpr PartitionId kParent{1};
constexpr int kKeys = 1500;  // their copy takes several steps
constexpr int kLists = 8;
constexpr Duration kInterval = 20ms;
constexpr ByteView kVerified = "the copy for the split is verified";
constexpr ByteView kRepeated = "the copy for the split starts again";

Records records_of(const store::Store& store, PartitionRange ids, Generation generation) {
  Records records;
  for (const auto id : ids) {
    for (auto rows = store.rows(id, generation); rows->valid(); rows->next()) {
      records.emplace(std::pair(id, Bytes(rows->key())), rows->value());
    }
  }
  return records;
}

class SplitCopy : public testing::Test {
 protected:
  explicit SplitCopy(const std::function<void(Options&)>& tune = [](Options&) {})
      : cluster_(3, 1, [tune](Options& options) {
          options.faults = true;
          options.checkpoint_interval = kInterval;
          options.log_keep_bytes = 1;
          options.kv.chunk_bytes = 256;
          tune(options);
        }) {}

  void SetUp() override {
    cluster_.wait_leader();
    cluster_.run_for(2s);
    ASSERT_EQ(cluster_.ask(1, "KV.LEAD"), "OK");
    const auto table = cluster_.node(1).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    child_ids_ = {decode_keyspaces(table.value()).value().next_partition, 4};
    fill();
    withhold_reports(cluster_, CopyState::kReady);
  }

  void write(const std::string& line) {
    const auto reply = cluster_.ask(1, line);
    ASSERT_TRUE(!reply.starts_with('-') && reply != "no reply") << line << ": " << reply;
  }
  void push(const std::string& key, int count) {
    auto line = "RPUSH " + key;
    for (int i = 0; i < count; ++i) {
      line += ' ' + Bytes(200, 'e');
    }
    write(line);
  }
  void fill() {
    std::string line = "MSET";
    for (int i = 0; i < kKeys; ++i) {
      line += fmt::format(" key{} {}", i, Bytes(500, 'v'));
    }
    write(line);
    for (int i = 0; i < kLists; ++i) {
      push(fmt::format("{{{}}}list", i), 400);
    }
    cluster_.run_for(500ms);
  }
  void write_randomly() {
    const auto key = [this] { return fmt::format("key{}", random_.below(kKeys)); };
    const auto list = fmt::format("{{{}}}list", random_.below(kLists));
    const auto source = key();
    write(fmt::format("SET {} {}", source, random_.next()));
    write(fmt::format("RENAME {} {}", source, key()));
    write("DEL " + key());
    write(fmt::format("PEXPIRE {} 50", key()));
    write((random_.chance(1, 4) ? "DEL " : "LPOP ") + list);
    push(list, 20);
    write(fmt::format("COPY {0} {0}:copy REPLACE", list));
    write(fmt::format("RENAME {0}:copy {0}:{1}", list, random_.below(2)));
  }

  void start() {
    write("KV.KEYSPACE SPLIT main PLAN partitions=4 scope=transaction");
    write("KV.KEYSPACE SPLIT main START FORCE");
  }
  // From now on, the follower reads its disk only in read_once().
  void start_and_pause() {
    follower().fetches_held = true;
    start();
    for (int i = 0; i < 1000 && children(kFollower).empty(); ++i) {
      read_once();
    }
    ASSERT_FALSE(children(kFollower).empty());
    ASSERT_LT(children(kFollower).size(), std::size_t{kKeys});
  }
  void read_once() {
    std::vector<DiskDone> done;
    follower().fetcher->run(std::exchange(follower().fetches, {}), done);
    for (auto& one : done) {
      follower().node->step(std::move(one), cluster_.now());
    }
    cluster_.run_for(10ms);
  }

  TestNode& follower() { return cluster_.node(kFollower); }
  kv::Machine::Record stored(std::uint32_t id) {
    return kv::Machine::decode(cluster_.node(id).store->partition_record(kParent).value().value())
        .value();
  }
  Records children(std::uint32_t id) {
    return records_of(*cluster_.node(id).store, child_ids_, stored(id).generation);
  }
  // What a restore makes of the node's checkpoint.
  Records restored(std::uint32_t id) {
    const auto generation = stored(id).generation;
    const auto target = store::open_mem();
    kv::Divider divider({kParent, child_ids_, child_ids_}, generation, {target.get()});
    for (auto rows = cluster_.node(id).store->rows(kParent, generation); rows->valid();
         rows->next()) {
      EXPECT_TRUE(divider.add(rows->key(), rows->value()));
    }
    EXPECT_TRUE(divider.finish({}));
    return records_of(*target, child_ids_, generation);
  }

  // From a node that gets all reports.
  std::string description() {
    const bool leads = cluster_.node(1).node->group(kMetaPartition)->leader() == NodeId(1);
    return cluster_.ask(leads ? 3 : 1, "KV.KEYSPACE DESCRIBE main");
  }
  void await(const std::string& text) {
    for (int i = 0; i < 100 && !description().contains(text); ++i) {
      cluster_.run_for(200ms);
    }
    ASSERT_THAT(description(), HasSubstr(text));
  }
  void expect_ready() {
    follower().fetches_held = false;
    cluster_.run_for(2s);
    await(R"("split-replicas-ready" 3)");
    for (const std::uint32_t id : {1U, 2U, 3U}) {
      const auto is_divided = [&] {
        return stored(id).applied == cluster_.node(1).node->machine(kParent)->applied() &&
               children(id) == restored(id);
      };
      EXPECT_TRUE(cluster_.run_until(is_divided, 1s)) << "node " << id;
    }
  }
  void expect_no_children() {
    follower().fetches_held = false;
    cluster_.run_for(2s);
    for (const std::uint32_t id : {1U, 2U, 3U}) {
      EXPECT_EQ(children(id).size(), 0U) << "node " << id;
    }
  }
  void expect_cancelled(const std::string& reason) {
    await(R"("split" "cancelled")");
    EXPECT_THAT(description(), HasSubstr(reason));
    expect_no_children();
  }

  void check_copy_under_writes() {
    start_and_pause();
    for (int i = 0; i < 1000 && !follower().notes.contains(kVerified); ++i) {
      if (random_.chance(1, 3)) {
        write_randomly();
      }
      read_once();
    }
    EXPECT_THAT(follower().notes, HasSubstr(kVerified));
    write_randomly();
    expect_ready();
    EXPECT_THAT(follower().notes, Not(HasSubstr(kRepeated)));
  }

  static constexpr std::uint32_t kFollower = 2;
  TestCluster cluster_;
  PartitionRange child_ids_{PartitionId(), 0};
  Prng random_{7};
};

TEST_F(SplitCopy, UnderWritesTheChildrenEqualThoseOfARestore) { check_copy_under_writes(); }

struct SplitCopyOfColdValues : SplitCopy {
  SplitCopyOfColdValues()
      : SplitCopy([](Options& options) {
          options.memory_budget = 1;
          options.ingest_bytes = 1;
        }) {}
};

TEST_F(SplitCopyOfColdValues, UnderWritesTheChildrenEqualThoseOfARestore) {
  ASSERT_TRUE(cluster_.run_until([&] { return follower().node->machine(kParent)->cold() > 0; }));
  check_copy_under_writes();
}

struct SplitCopyWithRareCheckpoints : SplitCopy {
  SplitCopyWithRareCheckpoints()
      : SplitCopy([](Options& options) {
          options.checkpoint_interval = 600s;
          options.rewrite_bytes = 20'000;
        }) {}
};

TEST_F(SplitCopyWithRareCheckpoints, AReadyReplicaStoresWritesSoonAndIsNotRewritten) {
  start();
  expect_ready();
  const auto generation = stored(kFollower).generation;
  for (int i = 0; i < 4; ++i) {
    fill();
  }
  expect_ready();
  EXPECT_EQ(stored(kFollower).generation, generation);
}

TEST_F(SplitCopy, ALargeCollectionThatMovesToAnotherChildRepeatsTheCopy) {
  const auto child_of = [this](ByteView key) {
    return partition_at(child_ids_[0], 4, slot_of(key));
  };
  ASSERT_NE(child_of("{0}list"), child_of("b"));
  start();
  expect_ready();
  write("RENAME {0}list b");
  expect_ready();
  EXPECT_THAT(follower().notes, HasSubstr(kRepeated));
}

TEST_F(SplitCopy, AFlushRepeatsTheCopy) {
  start_and_pause();
  const auto old = stored(kFollower).generation;
  write("FLUSHDB");
  push("list", 100);
  expect_ready();
  EXPECT_EQ(records_of(*follower().store, child_ids_, old).size(), 0U);
  write("FLUSHDB");
  expect_ready();
}

TEST_F(SplitCopy, ASnapshotRepeatsTheCopy) {
  start_and_pause();
  const auto old = stored(kFollower).generation;
  cluster_.isolate(kFollower);
  for (int i = 0; i < 3; ++i) {
    cluster_.run_for(4s);
    write_randomly();
  }
  follower().fetches_held = false;
  cluster_.heal();
  ASSERT_TRUE(cluster_.run_until(
      [&] { return follower().notes.contains("partition 1: installed a snapshot"); }));
  expect_ready();
  EXPECT_EQ(records_of(*follower().store, child_ids_, old).size(), 0U);
}

TEST_F(SplitCopy, ARepairRepeatsTheCopy) {
  start();
  expect_ready();
  ASSERT_EQ(cluster_.ask(kFollower, "KV.FAULT CORRUPT 1 key7"), "OK");
  write("SET later 1");
  ASSERT_TRUE(
      cluster_.run_until([&] { return follower().notes.contains("replica is repaired"); }, 120s));
  expect_ready();
  EXPECT_THAT(follower().notes, HasSubstr(kRepeated));
}

TEST_F(SplitCopy, ACrashRepeatsTheCopy) {
  start_and_pause();
  const auto copied = children(kFollower);
  cluster_.crash(kFollower);
  cluster_.run_for(4s);
  for (const auto& [place, value] : copied) {
    if (kv::Machine::is_client_key(place.second)) {
      write("DEL " + place.second.substr(3));
      break;
    }
  }
  cluster_.start(kFollower, false);
  expect_ready();
}

TEST_F(SplitCopy, CancellingLeavesNoRecordsEvenAtANodeThatWasDown) {
  start();
  expect_ready();
  cluster_.crash(kFollower);
  cluster_.run_for(4s);
  write("KV.KEYSPACE SPLIT main CANCEL");
  cluster_.start(kFollower, false);
  expect_no_children();
}

TEST_F(SplitCopy, LowDiskSpaceCancels) {
  start_and_pause();
  follower().node->step(DiskDone(DiskSpace{{true, 1'000'000}}), cluster_.now());
  expect_cancelled("node 2, partition 1: disk space is low");
}

// The parameter is the first byte of the record's key.
struct SplitCopyThatSkips : SplitCopy, testing::WithParamInterface<char> {};

TEST_P(SplitCopyThatSkips, ARecordCancelsAndLeavesNoRecords) {
  const auto generation = stored(kFollower).generation;
  const auto rows = follower().store->rows(kParent, generation);
  rows->seek(Bytes(1, GetParam()));
  ASSERT_TRUE(rows->valid() && rows->key().starts_with(GetParam()));
  store::RowChanges changes;
  changes.erase(rows->key());
  store::Batch batch;
  batch.operations.emplace_back(store::ChangeRows{kParent, generation, std::move(changes)});
  ASSERT_TRUE(follower().store->write({&batch}));
  start();
  expect_cancelled("node 2, partition 1: ");
}

INSTANTIATE_TEST_SUITE_P(KeyChunkOrClient, SplitCopyThatSkips, testing::Values('r', 'e', 'c'));

}  // namespace
}  // namespace kvorum::node::split_copy_test
