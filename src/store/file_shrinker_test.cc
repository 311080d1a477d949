#include "store/file_shrinker.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <set>

#include "store/rocks_fixture.h"

namespace kvorum::store::testing::file_shrinker_test {
namespace {

constexpr std::int64_t kBytes = std::int64_t{16} << 20;

class Shrinking : public ::testing::Test {
 protected:
  Shrinking() {
    create();
    pacer_.on_log_write();
  }
  void create() const {
    write_file(path_, "");
    fs::resize_file(path_, kBytes);
  }
  int open_file() const { return ::open(path_.c_str(), O_WRONLY | O_CLOEXEC); }
  static std::int64_t size_of(int descriptor) {
    struct stat file = {};
    EXPECT_EQ(::fstat(descriptor, &file), 0);
    return file.st_size;
  }

  TemporaryFolder folder_;
  std::string path_ = folder_.path() + "/file";
  TablePacer pacer_;
};

TEST_F(Shrinking, FreesADeletedFileInStepsWhileTheLogIsWritten) {
  std::set<std::int64_t> sizes;
  FileShrinker shrinker(pacer_);
  // A thread that is kept waiting finds the log idle, and frees the whole file.
  for (int attempt = 0; attempt < 20 && sizes.size() < 2; ++attempt) {
    create();
    const int watched = open_file();
    const int given = open_file();
    fs::remove(path_);
    pacer_.on_log_write();
    shrinker.add(given);
    for (sizes.clear(); sizes.size() < 2 && ::fcntl(given, F_GETFD) != -1;) {
      pacer_.on_log_write();
      if (const auto size = size_of(watched); size < kBytes) {
        sizes.insert(size);
      }
      std::this_thread::yield();
    }
    ::close(watched);
  }
  EXPECT_EQ(sizes.size(), 2U);
}

TEST_F(Shrinking, HoldsALimitedNumberOfDescriptors) {
  FileShrinker shrinker(pacer_);
  std::set<int> descriptors;  // a closed one is used again
  for (std::size_t i = 0; i < 4 * file_quota().deleted; ++i) {
    create();
    const int given = open_file();
    fs::remove(path_);
    pacer_.on_log_write();
    shrinker.add(given);
    descriptors.insert(given);
  }
  EXPECT_LE(descriptors.size(), file_quota().deleted + 2);
}

TEST_F(Shrinking, LeavesAFileThatHasAnotherName) {
  fs::create_hard_link(path_, path_ + ".copy");
  const int given = open_file();
  fs::remove(path_);
  FileShrinker shrinker(pacer_);
  shrinker.add(given);
  EXPECT_EQ(::fcntl(given, F_GETFD), -1);
  EXPECT_EQ(fs::file_size(path_ + ".copy"), kBytes);
}

}  // namespace
}  // namespace kvorum::store::testing::file_shrinker_test
