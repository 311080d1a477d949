// The layout of RocksDB's table files.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/table.h>

#include <atomic>
#include <memory>

namespace kvorum::store {

std::shared_ptr<rocksdb::TableFactory> plain_tables(const std::shared_ptr<rocksdb::Cache>& cache);

// While no value is cold, tables are only scanned, so they get large blocks and no Bloom filter.
// Those that are begun once `has_lookups` is set get small blocks and a filter.
std::shared_ptr<rocksdb::TableFactory> row_tables(const std::shared_ptr<rocksdb::Cache>& cache,
                                                  const std::atomic<bool>& has_lookups);

}  // namespace kvorum::store
