// The space that a source will take in its destination, computed from the commands that write it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "importer/target/target.h"
#include "rdb/file_reader.h"

namespace kvorum::app::importer {

// Computes what each command of a Loader adds to the size that maxmemory counts. The result is
// never too low, and at most a few bytes per key too high.
class WriteSizer {
 public:
  struct Growth {
    std::uint64_t bytes = 0;
    bool is_new_key = false;
  };

  // The commands of one key must be consecutive.
  Growth add(const rdb::Key& key, Arguments request);

 private:
  std::uint64_t add_string_piece(const rdb::Key& key, Arguments request);

  std::optional<Bytes> key_;
  bool has_pieces_ = false;
  std::optional<std::uint64_t> final_page_;  // which the first piece has stored
  std::uint64_t next_page_ = 0;              // after those of the other pieces
};

struct Footprint {
  struct Size {
    std::uint64_t keys = 0;
    std::uint64_t bytes = 0;       // as maxmemory counts them
    std::uint64_t key_memory = 0;  // an estimate
  };

  Footprint(std::uint32_t partition_count, bool leaderless)
      : is_leaderless(leaderless), partitions(partition_count) {}

  void add(const rdb::Key& key, Arguments request, WriteSizer::Growth growth);
  std::size_t partition_of(ByteView key) const;

  bool is_leaderless;
  Size total;
  std::vector<Size> partitions;  // of the destination
  std::uint64_t largest_write = 0;
  // The largest key that a single command writes.
  Bytes largest_string;
  std::uint64_t largest_string_bytes = 0;
  bool has_deadlines = false;
};

}  // namespace kvorum::app::importer
