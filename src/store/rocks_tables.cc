#include "store/rocks_tables.h"

#include <rocksdb/filter_policy.h>
#include <rocksdb/flush_block_policy.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

namespace kvorum::store {
namespace {

// The newest that RocksDB 7.8 reads. With a later default, data could not move to Debian 12.
constexpr std::uint32_t kTableFormat = 5;
constexpr double kFilterBits = 10;  // per record, for 1% false positives
constexpr std::size_t kScannedBlockBytes = std::size_t{32} << 10;

// A table's index has up to one whole key for each block, and is built and read in one piece. So
// blocks grow with their keys: at the usual 4 kB, the index could be half as large as the table.
class BlockBoundaries final : public rocksdb::FlushBlockPolicy {
 public:
  explicit BlockBoundaries(rocksdb::FlushBlockPolicy* by_size) : by_size_(by_size) {}

  // Whether this record begins a new block.
  bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
    const bool begins = bytes_ >= std::min(kBytesPerKeyByte * key.size(), kMaxBytes) &&
                        by_size_->Update(key, value);
    bytes_ = (begins ? 0 : bytes_) + key.size() + value.size();
    return begins;
  }

 private:
  static constexpr std::size_t kBytesPerKeyByte = 32;
  static constexpr std::size_t kMaxBytes = std::size_t{512} << 10;

  std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
  std::size_t bytes_ = 0;
};

class BlockBoundariesFactory final : public rocksdb::FlushBlockBySizePolicyFactory {
 public:
  explicit BlockBoundariesFactory(const std::atomic<bool>& has_lookups)
      : has_lookups_(has_lookups) {}

  rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
      const rocksdb::BlockBasedTableOptions& options,
      const rocksdb::BlockBuilder& block) const override {
    return new BlockBoundaries(FlushBlockBySizePolicyFactory::NewFlushBlockPolicy(
        has_lookups_ ? options.block_size : kScannedBlockBytes, options.block_size_deviation,
        block));
  }

 private:
  const std::atomic<bool>& has_lookups_;
};

// It has the names of RocksDB's own policy, so each reads the filters that the other has written.
class FilterForLookups final : public rocksdb::FilterPolicy {
 public:
  explicit FilterForLookups(const std::atomic<bool>& has_lookups) : has_lookups_(has_lookups) {}

  const char* Name() const override { return bloom_->Name(); }
  std::string GetId() const override { return bloom_->GetId(); }
  const char* CompatibilityName() const override { return bloom_->CompatibilityName(); }
  rocksdb::FilterBitsBuilder* GetBuilderWithContext(
      const rocksdb::FilterBuildingContext& context) const override {
    return has_lookups_ ? bloom_->GetBuilderWithContext(context) : nullptr;
  }
  rocksdb::FilterBitsReader* GetFilterBitsReader(const rocksdb::Slice& contents) const override {
    return bloom_->GetFilterBitsReader(contents);
  }

 private:
  const std::unique_ptr<const rocksdb::FilterPolicy> bloom_{
      rocksdb::NewBloomFilterPolicy(kFilterBits)};
  const std::atomic<bool>& has_lookups_;
};

rocksdb::BlockBasedTableOptions table_options(const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  table.format_version = kTableFormat;
  table.checksum = rocksdb::kXXH3;
  table.block_cache = cache;
  table.cache_index_and_filter_blocks = true;
  return table;
}

}  // namespace

std::shared_ptr<rocksdb::TableFactory> plain_tables(const std::shared_ptr<rocksdb::Cache>& cache) {
  return std::shared_ptr<rocksdb::TableFactory>(
      rocksdb::NewBlockBasedTableFactory(table_options(cache)));
}

std::shared_ptr<rocksdb::TableFactory> row_tables(const std::shared_ptr<rocksdb::Cache>& cache,
                                                  const std::atomic<bool>& has_lookups) {
  auto table = table_options(cache);
  table.filter_policy = std::make_shared<FilterForLookups>(has_lookups);
  table.flush_block_policy_factory = std::make_shared<BlockBoundariesFactory>(has_lookups);
  return std::shared_ptr<rocksdb::TableFactory>(rocksdb::NewBlockBasedTableFactory(table));
}

}  // namespace kvorum::store
