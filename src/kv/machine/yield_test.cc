// Commands on much data report their work, so that a fiber can suspend them.
#include <gtest/gtest.h>

#include "base/fiber.h"
#include "kv/machine/test_log.h"
#include "kv/storage/table.h"

namespace kvorum::kv::yield_test {
namespace {

constexpr int kMembers = 4000;

// A slice is less than what a hundred members cost.
int slices_of(const std::function<void()>& function) {
  Fiber fiber;
  int slices = 1;
  for (bool done = fiber.start(function, 5000); !done; done = fiber.resume()) {
    ++slices;
  }
  return slices;
}

TEST(Yield, LongCommandsAndCheckpointsAreSuspendedAndKeepTheirResults) {
  Machine machine(kTestPartition, {});
  Machine plain(kTestPartition, {});
  TestLog log(machine);
  TestLog plain_log(plain);
  Bytes all;
  for (int i = 0; i < kMembers; ++i) {
    all += fmt::format(" {}", i);
  }
  for (const auto& line :
       std::vector<Bytes>{"SADD s" + all, "SUNIONSTORE d s", "ZUNIONSTORE z 1 s", "SORT s STORE l",
                          "SRANDMEMBER s -4000", "ZRANGE z 0 -1", "DUMP l", "LPOP l 4000",
                          "PFADD p" + all, "MSET" + all, "MGET" + all, "KEYS *", "DEL" + all}) {
    const auto spec = spec_from(line);
    std::string reply;
    EXPECT_GE(slices_of([&] { reply = log.run(spec); }), kMembers / 100) << line.substr(0, 20);
    EXPECT_TRUE(reply == plain_log.run(spec)) << line.substr(0, 20);
  }
  const Spec large{Op::kSet, {"large", Bytes(5 << 20, 'v')}};
  EXPECT_GE(slices_of([&] { log.run(large); }), 5);
  plain_log.run(large);
  const auto store = store::open_mem();
  EXPECT_GE(slices_of([&] { checkpoint(machine, *store); }), kMembers / 100);
  EXPECT_EQ(reload(*store, {}).digest(), plain.digest());
}

// Keys with the same hash tag share one slot, whose table is rehashed as a whole when it grows.
TEST(Yield, TheGrowthOfOneSlotAndOfTheDeadlinesIsSuspended) {
  constexpr int kKeys = 1 << 16;  // the next key makes both grow
  Table table(Options().chunk_bytes);
  const auto put = [&table](int number, std::optional<WallMs> deadline) {
    const auto key = fmt::format("{{tag}}{}", number);
    table.put(table.look(key), "v", Version{1}, deadline);
  };
  for (int i = 0; i < kKeys; ++i) {
    put(i, WallMs(1000 + i));
  }
  EXPECT_GE(slices_of([&] { put(kKeys, std::nullopt); }), kKeys / 100);
  EXPECT_GT(slices_of([&] { put(kKeys, WallMs(1000 + kKeys)); }), 1);
  for (int i = 0; i <= kKeys; ++i) {
    const auto* const row = table.find(fmt::format("{{tag}}{}", i));
    ASSERT_NE(row, nullptr) << i;
    ASSERT_EQ(table.deadline(*row), WallMs(1000 + i));
  }
}

}  // namespace
}  // namespace kvorum::kv::yield_test
