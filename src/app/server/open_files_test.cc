#include "app/server/open_files.h"

#include <gtest/gtest.h>

#include <fstream>

namespace kvorum::app {
namespace {

TEST(OpenFilesTest, BothWaysToCountAgree) {
  const OpenFiles::Time now;
  const auto before = OpenFiles().count(now);
  const std::ifstream file("/dev/null");
  EXPECT_EQ(OpenFiles().count(now), before + 1);
  EXPECT_EQ(OpenFiles().count_by_listing(now), before + 1);
}

TEST(OpenFilesTest, AListingIsReusedForATimeThatGrowsWithItsLength) {
  OpenFiles files;
  const OpenFiles::Time now;
  const auto before = files.count_by_listing(now);
  const auto reuse = static_cast<std::int64_t>(before) * OpenFiles::kReusePerFile;
  const std::ifstream file("/dev/null");
  EXPECT_EQ(files.count_by_listing(now + reuse - std::chrono::microseconds(1)), before);
  EXPECT_EQ(files.count_by_listing(now + reuse), before + 1);
}

}  // namespace
}  // namespace kvorum::app
