#include "kv/machine/stored_digest.h"

#include <map>

#include "kv/machine/test_log.h"
#include "store/mem.h"

namespace kvorum::kv::stored_digest_test {
namespace {

using Records = std::map<Bytes, Bytes>;

class StoredDigests : public testing::Test {
 protected:
  void write(const std::string& line) { ASSERT_NE(log_.apply(spec_from(line))[0], '-') << line; }

  void write_every_type(int first, int last) {
    write(fmt::format("set string {}", last));
    for (int i = first; i <= last; ++i) {
      write(fmt::format("hset hash field{} value", i));
      write(fmt::format("hexpire hash {} fields 1 field{}", 1000 + i, i));
      write(fmt::format("lpush list element{}", i));
      write(fmt::format("sadd set member{}", i));
      write(fmt::format("zadd zset {0} member{0}", i));
      write(fmt::format("xadd stream {} field value", i));
      write(fmt::format("xgroup create stream group{} 0", i));
    }
  }

  Records take_checkpoint() {
    checkpoint(machine_, *store_);
    Records records;
    for (auto rows = store_->rows(kTestPartition, machine_.generation()); rows->valid();
         rows->next()) {
      records.emplace(rows->key(), rows->value());
    }
    return records;
  }

  bool matches(const Records& records) const {
    StoredDigest digest;
    const auto add = [&digest](const auto& one) { return digest.add(one.first, one.second); };
    return std::ranges::all_of(records, add) && digest.is_complete() &&
           digest.parts(machine_.log_time()).combined() == machine_.state_digest();
  }

  Machine machine_{kTestPartition, {.chunk_bytes = 64}};
  TestLog log_{machine_};
  std::unique_ptr<store::Store> store_ = store::open_mem();
};

TEST_F(StoredDigests, EveryMissingRecordIsNoticed) {
  write_every_type(1, 30);
  log_.run({Op::kCatalogScript, {"id", "return 1"}});
  const auto whole = take_checkpoint();
  ASSERT_GT(whole.size(), 40U);
  EXPECT_TRUE(matches(whole));
  for (const auto& [key, value] : whole) {
    auto part = whole;
    part.erase(key);
    EXPECT_FALSE(matches(part)) << testing::PrintToString(key);
  }
}

// A scan that skips a level of the store finds older versions in the levels below.
TEST_F(StoredDigests, AnOlderVersionOfAKeyOrChunkIsNoticed) {
  write_every_type(1, 30);
  const auto older = take_checkpoint();
  write_every_type(31, 40);
  const auto whole = take_checkpoint();
  EXPECT_TRUE(matches(whole));
  int replaced = 0;
  for (const auto& [key, value] : older) {
    auto mixed = whole;
    if (std::exchange(mixed[key], value) != value) {
      ++replaced;
      EXPECT_FALSE(matches(mixed)) << testing::PrintToString(key);
    }
  }
  EXPECT_GT(replaced, 10);
}

TEST_F(StoredDigests, AnOlderScoreInTheIndexByNameIsNoticed) {
  const auto loads = [](const Records& records) {
    Machine machine{kTestPartition, {.chunk_bytes = 64}};
    return std::ranges::all_of(
        records, [&machine](const auto& one) { return machine.load_row(one.first, one.second); });
  };
  for (int i = 0; i < 30; ++i) {
    write(fmt::format("zadd zset {0} member{0}", i));
  }
  const auto older = take_checkpoint();
  write("zadd zset 7.5 member7 -0 member1");
  const auto whole = take_checkpoint();
  EXPECT_TRUE(matches(whole));
  EXPECT_TRUE(loads(whole));
  int replaced = 0;
  for (const auto& [key, value] : older) {
    auto mixed = whole;
    if (const auto place = place_of_chunk(key);
        place && place->number % 2 == 0 && std::exchange(mixed[key], value) != value) {
      ++replaced;
      EXPECT_FALSE(matches(mixed));
      EXPECT_FALSE(loads(mixed));
    }
  }
  EXPECT_GT(replaced, 0);
}

}  // namespace
}  // namespace kvorum::kv::stored_digest_test
