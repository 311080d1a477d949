#include "app/common/host/memory_share.h"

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

TEST(MemoryShare, IsAtMostHalfOfTheAddressSpace) {
  EXPECT_EQ(within_address_space(8000 * kMega, UINT64_MAX), 8000 * kMega);
  EXPECT_EQ(within_address_space(8000 * kMega, 1000 * kMega), 500 * kMega);
  EXPECT_EQ(within_address_space(250 * kMega, 1000 * kMega), 250 * kMega);
  EXPECT_EQ(within_address_space(0, 1000 * kMega), 500 * kMega);
}

}  // namespace
}  // namespace kvorum::app
