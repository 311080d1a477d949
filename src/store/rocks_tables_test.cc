#include <rocksdb/sst_file_reader.h>

#include "store/rocks_fixture.h"

namespace kvorum::store::testing::rocks_tables_test {
namespace {

class Tables : public RocksTest {
 protected:
  // Of a table with about 1 MB of records.
  rocksdb::TableProperties ingest_table(Store& store, ByteView prefix,
                                        std::uint64_t data_bytes = 0) {
    RowChanges changes;
    for (int i = 0; i < 1000; ++i) {
      changes.put(fmt::format("{}{}", prefix, i), Bytes(1000, 'v'));
    }
    EXPECT_TRUE(
        ingest(store, {ChangeRows{kOne, kFirst, changes}, PutPartition{kOne, "r", data_bytes}})
            .value());
    fs::path newest;
    for (const auto& file : fs::directory_iterator(path_)) {
      if (file.path().extension() == ".sst" && file.path() > newest && file.file_size() > 5000) {
        newest = file.path();
      }
    }
    rocksdb::SstFileReader reader({});
    return reader.Open(newest).ok() ? *reader.GetTableProperties() : rocksdb::TableProperties();
  }
};

TEST_F(Tables, HaveLargeBlocksAndNoFilterUntilAValueIsLookedUp) {
  auto store = open(true);
  const auto scanned = ingest_table(*store, "a");
  EXPECT_EQ(scanned.compression_name, "LZ4");
  EXPECT_EQ(scanned.filter_size, 0U);
  EXPECT_LT(scanned.num_data_blocks, 40U);

  ASSERT_TRUE(store->find_rows(kOne, kFirst, {"a1"}));
  const auto searched = ingest_table(*store, "b");
  EXPECT_GT(searched.filter_size, 1000U);
  EXPECT_EQ(searched.filter_policy_name, "bloomfilter");
  EXPECT_GT(searched.num_data_blocks, 200U);

  store.reset();
  const std::vector<std::optional<Bytes>> expected{Bytes(1000, 'v'), Bytes(1000, 'v'), {}};
  EXPECT_EQ(open()->find_rows(kOne, kFirst, {"a7", "b7", "b7x"}).value(), expected);
}

TEST_F(Tables, AreLaidOutForLookupsOnceThereIsMuchData) {
  auto options = options_for(path_, true);
  options.lookup_data_bytes = 2'000'000;
  const auto store = open_rocks(options).value();
  EXPECT_EQ(ingest_table(*store, "a", 1'000'000).filter_size, 0U);
  EXPECT_GT(ingest_table(*store, "b", 2'000'000).filter_size, 1000U);
}

}  // namespace
}  // namespace kvorum::store::testing::rocks_tables_test
