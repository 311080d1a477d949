#include "node/base/session/block_pool.h"

#include <gtest/gtest.h>

#include <vector>

#include "node/base/session/request.h"

namespace kvorum::node::block_pool_test {
namespace {

class CountedRequest final : public Request {
 public:
  explicit CountedRequest(int& destroyed) : destroyed_(destroyed) {}
  ~CountedRequest() override { ++destroyed_; }
  void reply(Session&) override {}

 private:
  int& destroyed_;
};

TEST(BlockPool, ReusesABlockOnlyForItsOwnSize) {
  BlockPool pool;
  void* const first = pool.allocate(100);
  pool.deallocate(first, 100);
  void* const larger = pool.allocate(200);
  EXPECT_EQ(pool.free_bytes(), 128U);
  void* const second = pool.allocate(128);
  EXPECT_EQ(pool.free_bytes(), 0U);
  pool.deallocate(second, 128);
  pool.deallocate(larger, 200);
}

TEST(BlockPool, KeepsABoundedAmount) {
  BlockPool pool;
  pool.deallocate(pool.allocate(BlockPool::kMaxBlockBytes + 1), BlockPool::kMaxBlockBytes + 1);
  EXPECT_EQ(pool.free_bytes(), 0U);
  std::vector<void*> blocks(2 * BlockPool::kMaxListBytes / 1024);
  for (auto& block : blocks) {
    block = pool.allocate(1024);
  }
  for (auto* block : blocks) {
    pool.deallocate(block, 1024);
  }
  EXPECT_EQ(pool.free_bytes(), BlockPool::kMaxListBytes);
}

TEST(BlockPool, ARequestIsDestroyedAndReturnsItsBlock) {
  BlockPool pool;
  int destroyed = 0;
  auto request = make_pooled<CountedRequest>(pool, destroyed);
  request = std::make_unique<CountedRequest>(destroyed);
  EXPECT_EQ(destroyed, 1);
  const auto kept = pool.free_bytes();
  EXPECT_GE(kept, sizeof(CountedRequest));
  request.reset();
  EXPECT_EQ(destroyed, 2);
  EXPECT_EQ(pool.free_bytes(), kept);
}

}  // namespace
}  // namespace kvorum::node::block_pool_test
