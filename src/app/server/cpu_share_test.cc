#include "app/server/cpu_share.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "store/conformance.h"

namespace kvorum::app {
namespace {

class CpuQuota : public testing::Test {
 protected:
  void put(const std::string& name, const std::string& text) {
    const auto path = std::filesystem::path(folder_.path() + name);
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text;
  }
  std::size_t of_sixteen() { return cores_within_quota(16, folder_.path()); }

  store::testing::TemporaryFolder folder_;
};

TEST_F(CpuQuota, IsTheSmallestOfTheGroupAndThoseAboveIt) {
  EXPECT_EQ(of_sixteen(), 16U);
  put("/proc/self/cgroup", "0::/system.slice/kvorum.service\n");
  put("/sys/fs/cgroup/system.slice/kvorum.service/cpu.max", "max 100000\n");
  EXPECT_EQ(of_sixteen(), 16U);
  put("/sys/fs/cgroup/system.slice/kvorum.service/cpu.max", "3200000 100000\n");
  EXPECT_EQ(of_sixteen(), 16U);
  put("/sys/fs/cgroup/system.slice/cpu.max", "350000 100000\n");
  EXPECT_EQ(of_sixteen(), 3U);
}

TEST_F(CpuQuota, IsReadFromVersion1Too) {
  put("/proc/self/cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/docker/abc\n");
  put("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "50000\n");
  put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
  EXPECT_EQ(of_sixteen(), 16U);
  put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "100000\n");
  EXPECT_EQ(of_sixteen(), 2U);
}

TEST(AffinityCores, AreThoseThatTheProcessMayRunOn) {
  std::thread([] {
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    ASSERT_EQ(sched_setaffinity(0, sizeof one, &one), 0);
    EXPECT_EQ(affinity_cores(), 1U);
  }).join();
}

TEST(DefaultIoThreads, AreHalfOfANodesCoresUnlessItHasFew) {
  EXPECT_EQ(default_io_threads(0, 1), 0U);
  EXPECT_EQ(default_io_threads(3, 1), 0U);
  EXPECT_EQ(default_io_threads(4, 1), 2U);
  EXPECT_EQ(default_io_threads(64, 1), 4U);
  EXPECT_EQ(default_io_threads(8, 3), 0U);
  EXPECT_EQ(default_io_threads(18, 3), 3U);
}

}  // namespace
}  // namespace kvorum::app
