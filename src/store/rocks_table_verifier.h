// Verifies the checksums of the table files in a folder on a second thread, while the store reads
// its write-ahead logs. The database need not be open.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstddef>
#include <string>
#include <thread>
#include <vector>

#include "store/store.h"

namespace kvorum::store {

class TableVerifier {
 public:
  TableVerifier(rocksdb::Options options, std::string folder, LoadProgress& progress);
  ~TableVerifier();

  // Helps with the remaining files, and returns whether all tables of `db` were found intact. Other
  // files do not count: a crash can leave an incomplete one.
  bool finish(rocksdb::DB& db);

 private:
  struct File {
    std::string name;
    std::uint64_t bytes = 0;
    bool intact = false;
  };

  void verify_remaining();

  const rocksdb::Options options_;
  const std::string folder_;
  LoadProgress& progress_;
  std::vector<File> files_;  // sorted by name
  std::atomic<std::size_t> next_ = 0;
  std::thread thread_;
};

}  // namespace kvorum::store
