#include "app/server/memory_share.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "store/conformance.h"

namespace kvorum::app {
namespace {

constexpr std::uint64_t kMega = std::uint64_t{1} << 20;

class AllowedMemory : public testing::Test {
 protected:
  void put(const std::string& name, const std::string& text) {
    const auto path = std::filesystem::path(folder_.path() + name);
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text;
  }
  std::uint64_t allowed() { return allowed_memory(folder_.path()) / kMega; }

  store::testing::TemporaryFolder folder_;
};

TEST_F(AllowedMemory, IsTheMachines) {
  EXPECT_EQ(allowed(), 0u);
  put("/proc/meminfo", "MemTotal:        4194304 kB\nMemFree:          1024 kB\n");
  EXPECT_EQ(allowed(), 4096u);
}

TEST_F(AllowedMemory, IsWhatTheNarrowestGroupAroundItMayTake) {
  put("/proc/meminfo", "MemTotal:        4194304 kB\n");
  put("/proc/self/cgroup", "0::/system.slice/kvorum.service\n");
  put("/sys/fs/cgroup/system.slice/kvorum.service/memory.max", "max\n");
  EXPECT_EQ(allowed(), 4096u);
  put("/sys/fs/cgroup/system.slice/memory.max", "262144000\n");
  EXPECT_EQ(allowed(), 250u);
}

TEST_F(AllowedMemory, StaysBelowTheThrottlingLimit) {
  put("/proc/meminfo", "MemTotal:        4194304 kB\n");
  put("/proc/self/cgroup", "0::/kvorum.service\n");
  put("/sys/fs/cgroup/kvorum.service/memory.max", "524288000\n");
  put("/sys/fs/cgroup/kvorum.service/memory.high", "max\n");
  EXPECT_EQ(allowed(), 500u);
  put("/sys/fs/cgroup/kvorum.service/memory.high", "262144000\n");
  EXPECT_EQ(allowed(), 250u);
}

TEST_F(AllowedMemory, InAContainerIsThatOfTheOutermostGroupItSees) {
  put("/proc/meminfo", "MemTotal:        4194304 kB\n");
  put("/proc/self/cgroup", "5:memory:/docker/0123\n0::/\n");
  put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "524288000\n");
  EXPECT_EQ(allowed(), 500u);
}

TEST(MemoryShare, CommandLimitFollowsNodeMemoryAndBudget) {
  EXPECT_EQ(command_memory(8000 * kMega, 0), 2000 * kMega);
  EXPECT_EQ(command_memory(8000 * kMega, 500 * kMega), 500 * kMega);
  EXPECT_EQ(command_memory(8000 * kMega, 10 * kMega), 256 * kMega);
  EXPECT_EQ(command_memory(400 * kMega, 170 * kMega), 100 * kMega);
}

TEST(MemoryShare, ClientLimitFollowsNodeMemoryAndBudget) {
  EXPECT_EQ(client_memory(8000 * kMega, 0), 1000 * kMega);
  EXPECT_EQ(client_memory(8000 * kMega, 500 * kMega), 500 * kMega);
  EXPECT_EQ(client_memory(8000 * kMega, 64 * kMega), 128 * kMega);
  EXPECT_EQ(client_memory(100 * kMega, 12 * kMega), 32 * kMega);
  EXPECT_EQ(client_memory(0, 0), 128 * kMega);
}

TEST(MemoryShare, IsAtMostHalfOfTheAddressSpace) {
  EXPECT_EQ(within_address_space(8000 * kMega, UINT64_MAX), 8000 * kMega);
  EXPECT_EQ(within_address_space(8000 * kMega, 1000 * kMega), 500 * kMega);
  EXPECT_EQ(within_address_space(250 * kMega, 1000 * kMega), 250 * kMega);
  EXPECT_EQ(within_address_space(0, 1000 * kMega), 500 * kMega);
}

TEST(MemoryShare, LimitsKeysByTheMachineUnlessTheBudgetIsLargerOrOff) {
  constexpr std::uint64_t kNode = std::uint64_t{1} << 30;
  EXPECT_EQ(key_memory(kNode, 1), 560U << 20);
  EXPECT_EQ(key_memory(kNode, kNode), kNode);
  EXPECT_EQ(key_memory(kNode, 0), 0U);
  EXPECT_EQ(key_memory(0, 1), 0U);
}

TEST(MemoryShare, LeavesRoomForWhatIsNoRow) {
  EXPECT_EQ(memory_share(1128 * kMega), 625 * kMega);
  EXPECT_EQ(memory_share(80 * kMega), 10 * kMega);
}

}  // namespace
}  // namespace kvorum::app
