#include "store/rocks_free_space.h"

#include <rocksdb/utilities/stackable_db.h>

#include "store/rocks_fixture.h"

namespace kvorum::store::testing::free_space_test {
namespace {

// Behaves like RocksDB 9 on a disk that has no room for its OPTIONS file.
class FailsAfterApplying final : public rocksdb::StackableDB {
 public:
  using StackableDB::SetOptions;
  using StackableDB::StackableDB;

  rocksdb::Status SetOptions(rocksdb::ColumnFamilyHandle* family,
                             const std::unordered_map<std::string, std::string>& changes) override {
    StackableDB::SetOptions(family, changes).PermitUncheckedError();
    return rocksdb::Status::IOError("no space");
  }
};

rocksdb::DB* open_plain(const TemporaryFolder& folder) {
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* db = nullptr;
  EXPECT_TRUE(rocksdb::DB::Open(options, folder.database(), &db).ok());
  return db;
}

struct FixedFreeSpace final : rocksdb::FileSystemWrapper {
  FixedFreeSpace() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "FixedFreeSpace"; }
  rocksdb::IOStatus GetFreeSpace(const std::string&, const rocksdb::IOOptions&,
                                 std::uint64_t* bytes, rocksdb::IODebugContext*) override {
    *bytes = free;
    return rocksdb::IOStatus::OK();
  }

  std::uint64_t free = 0;
};

TEST(FreeSpace, TheOutputOfARunningCompactionIsNotMissingSpace) {
  constexpr std::size_t kOutputBytes = 4096;
  const TemporaryFolder folder;
  const std::unique_ptr<rocksdb::DB> db(open_plain(folder));
  RocksOptions options;
  options.path = folder.database();
  const auto system = std::make_shared<FixedFreeSpace>();
  system->free = options.reserve_bytes / 2;
  const auto disk = std::make_shared<FullDiskFileSystem>(system, options.path, 0);
  TablePacer pacer;
  FreeSpace space(options, *disk, pacer, [] { return FreeSpace::Backlog{.usual_tables = 4}; });
  rocksdb::DBOptions unused;
  space.configure(unused);
  space.attach(*db, db->DefaultColumnFamily());
  const auto missing = space.check().missing;
  ASSERT_GT(missing, 0U);

  const auto name = options.path + "/output";
  disk->begin_merge(name);
  std::unique_ptr<rocksdb::FSWritableFile> file;
  ASSERT_TRUE(disk->NewWritableFile(name, {}, &file, nullptr).ok());
  ASSERT_TRUE(file->Append(std::string(kOutputBytes, 'v'), {}, nullptr).ok());
  system->free -= kOutputBytes;
  EXPECT_EQ(space.check().missing, missing);
  MergeWatch(disk).OnCompactionCompleted(db.get(), {});
  EXPECT_EQ(space.check().missing, missing + kOutputBytes);
}

TEST(FreeSpace, AnOptionCountsAsChangedIfItIsInEffect) {
  const TemporaryFolder folder;
  FailsAfterApplying db(open_plain(folder));
  const auto disables_compactions = [&db](const std::string& value) {
    return change_options(db, db.DefaultColumnFamily(), {{"disable_auto_compactions", value}})
        .disable_auto_compactions;
  };
  EXPECT_FALSE(disables_compactions("malformed"));
  EXPECT_TRUE(disables_compactions("true"));
}

TEST(FreeSpace, DeletingObsoleteTablesKeepsAnotherHoldOnDeletions) {
  const TemporaryFolder folder;
  const std::unique_ptr<rocksdb::DB> db(open_plain(folder));
  const auto deletes_files = [&db] {
    std::uint64_t value = 0;
    EXPECT_TRUE(db->GetIntProperty(rocksdb::DB::Properties::kIsFileDeletionsEnabled, &value));
    return value != 0;
  };
  delete_obsolete_tables(*db);
  EXPECT_TRUE(deletes_files());
  ASSERT_TRUE(db->DisableFileDeletions().ok());
  delete_obsolete_tables(*db);
  EXPECT_FALSE(deletes_files());
}

}  // namespace
}  // namespace kvorum::store::testing::free_space_test
