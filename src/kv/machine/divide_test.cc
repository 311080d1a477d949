#include "kv/machine/divide.h"

#include "kv/machine/child_digests.h"
#include "kv/machine/test_log.h"
#include "kv/storage/table.h"
#include "model/keys.h"

namespace kvorum::kv::divide_test {
namespace {

const PartitionRange kChildren(PartitionId(5), 3);
const Division kInThree{kTestPartition, kChildren, kChildren};

class Divide : public testing::Test {
 protected:
  void write(const std::string& line) { ASSERT_NE(log_.apply(spec_from(line))[0], '-') << line; }

  void write_every_type(int elements) {
    write(fmt::format("set string{} {}", elements, Bytes(elements * 10, 'x')));
    for (int i = 1; i <= elements; ++i) {
      write(fmt::format("hset hash{} field{} value", elements, i));
      write(fmt::format("rpush list{} element{}", elements, i));
      write(fmt::format("sadd set{} member{}", elements, i));
      write(fmt::format("zadd zset{0} {1} member{1}", elements, i));
      write(fmt::format("xadd stream{} {} field value", elements, i));
    }
  }

  Result<void> divide(const Division& division, const Divider::OnProgress& on_progress = {}) {
    checkpoint(parent_, *source_);
    record_ = Machine::decode(source_->partition_record(kTestPartition).value().value()).value();
    Divider divider(division, record_.generation, {first_.get(), second_.get()});
    for (auto rows = source_->rows(kTestPartition, record_.generation); rows->valid();
         rows->next()) {
      if (auto added = divider.add(rows->key(), rows->value()); !added) {
        return added;
      }
    }
    for (const auto child : division.children) {
      digests_[child] = divider.digest_of(child, record_.log_time);
    }
    return divider.finish(on_progress);
  }

  Machine load(const store::Store& store, PartitionId id) const {
    Machine child(id, options_);
    for (auto rows = store.rows(id, record_.generation); rows->valid(); rows->next()) {
      EXPECT_TRUE(child.load_row(rows->key(), rows->value()));
    }
    EXPECT_TRUE(child.load_record(record_));
    EXPECT_EQ(child.state_digest(), digests_.at(id));
    return child;
  }

  Options options_{.chunk_bytes = 64};
  Machine parent_{kTestPartition, options_};
  TestLog log_{parent_};
  Machine::Record record_;
  std::map<PartitionId, std::uint64_t> digests_;
  std::unique_ptr<store::Store> source_ = store::open_mem();
  std::unique_ptr<store::Store> first_ = store::open_mem();
  std::unique_ptr<store::Store> second_ = store::open_mem();
};

TEST_F(Divide, EachKeyAndItsChunksGoToTheChildWithItsSlot) {
  for (const int elements : {1, 2, 100, 101, 102}) {
    write_every_type(elements);
  }
  ASSERT_TRUE(divide(kInThree));
  std::uint64_t digest = 0;
  for (const auto id : kChildren) {
    const auto child = load(*first_, id);
    EXPECT_TRUE(child.table().has_large());
    child.each([id](ByteView key, ByteView) {
      EXPECT_EQ(partition_at(kChildren[0], 3, slot_of(key)), id);
    });
    EXPECT_EQ(load(*second_, id).state_digest(), child.state_digest());
    digest += child.digest();
  }
  EXPECT_EQ(digest, parent_.digest());
  EXPECT_FALSE(first_->rows(kTestPartition, record_.generation)->valid());
  EXPECT_FALSE(second_->rows(kTestPartition, record_.generation)->valid());
}

TEST_F(Divide, EveryChildGetsTheClientsScriptStateAndDeletions) {
  log_.apply(Spec{Op::kExecWatched, {"", "", ""}});
  log_.apply(Spec{Op::kCatalogFence, {}, 0, 7});
  log_.apply(Spec{Op::kOpenClient, {}, 0, 5});
  const Spec once{Op::kOnce, {Spec{Op::kIncrBy, {"n"}, 0, 1}.encoded(), "0"}, 0, 5, 1};
  log_.apply(once);
  write("del n");
  ASSERT_TRUE(divide(kInThree));
  for (const auto id : kChildren) {
    auto child = load(*second_, id);
    EXPECT_TRUE(child.tracks_deletions());
    EXPECT_EQ(child.state_digest(), parent_.state_digest());
    EXPECT_EQ(TestLog(child).apply(run_of(kTestClient, log_.seq, {once})), ":1");
    EXPECT_EQ(child.size(), 0U);
  }
}

TEST_F(Divide, WritesChunksInBatchesAndCanBeCanceled) {
  for (int i = 0; i < 30; ++i) {
    write("rpush list " + Bytes(100'000, 'x'));
  }
  const auto child = partition_at(kChildren[0], 3, slot_of("list"));
  const auto divided = divide(kInThree, [](std::uint64_t copied, std::uint64_t total) {
    return 2 * copied < total ? Result<void>() : fail(ErrorCode::kIo, "canceled");
  });
  ASSERT_FALSE(divided);
  EXPECT_EQ(divided.error().detail, "canceled");
  const auto rows = second_->rows(child, record_.generation);
  rows->seek(chunk_key(0, 0));
  EXPECT_TRUE(rows->valid() && rows->key().starts_with(kChunkType));
}

TEST_F(Divide, ChildDigestsFollowTheParentsChangesUntilAFlush) {
  const auto key_digests = [this] {
    first_ = store::open_mem();
    EXPECT_TRUE(divide(kInThree));
    std::vector<std::uint64_t> digests;
    for (const auto id : kChildren) {
      digests.push_back(load(*first_, id).digest());
    }
    return digests;
  };
  write_every_type(100);
  auto expected = key_digests();
  parent_.begin_child_digests(kInThree);
  write_every_type(101);
  write("del hash100");
  write("lpop list100");
  write("srem set100 member1");
  write("rename zset100 b");
  for (std::size_t i = 0; i < expected.size(); ++i) {
    EXPECT_NE(parent_.child_digests()->changes()[i], 0U);
    expected[i] += parent_.child_digests()->changes()[i];
  }
  EXPECT_EQ(key_digests(), expected);
  log_.apply(Spec{Op::kFlush});
  EXPECT_EQ(parent_.child_digests(), nullptr);
}

TEST_F(Divide, RefusesAKeyOfAnotherParent) {
  write("mset a 1 b 2");
  const auto divided = divide({kTestPartition, kChildren, {kChildren[0], 6}});
  ASSERT_FALSE(divided);
  EXPECT_EQ(divided.error().detail, "partition 1 has a key of another partition");
}

}  // namespace
}  // namespace kvorum::kv::divide_test
