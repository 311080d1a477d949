// What RocksDB keeps rows in until it has written them to a table.
#pragma once

#include <rocksdb/memtablerep.h>

#include <memory>

#include "store/table_pacer.h"

namespace kvorum::store {

// Rows come in no order, and mostly nobody asks for one, only for all. So they are kept as they
// come and sorted when they are flushed, at a tenth of what a skip list costs. Who looks single
// rows up pays for an index, from the first look on.
std::shared_ptr<rocksdb::MemTableRepFactory> unsorted_memtables(const TablePacer& pacer);

}  // namespace kvorum::store
