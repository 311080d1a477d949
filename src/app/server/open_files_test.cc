#include "app/server/open_files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>

namespace kvorum::app {
namespace {

TEST(OpenFilesTest, AListingIsReusedForATimeThatGrowsWithItsLength) {
  OpenFiles files;
  const OpenFiles::Time now;
  const auto before = files.count(now);
  const auto reuse = static_cast<std::int64_t>(before) * OpenFiles::kReusePerFile;
  const std::ifstream file("/dev/null");
  EXPECT_EQ(files.count(now + reuse - std::chrono::microseconds(1)), before);
  EXPECT_EQ(files.count(now + reuse), before + 1);
}

TEST(OpenFilesTest, TheCountAgreesWithAListing) {
  const auto listed = std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  EXPECT_EQ(OpenFiles().count({}), static_cast<std::uint64_t>(listed - 1));
}

}  // namespace
}  // namespace kvorum::app
