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
