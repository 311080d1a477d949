// Appends a stream in the layout that rdb/stream_reader.h describes.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "rdb/format.h"
#include "rdb/value.h"

namespace kvorum::rdb {

// Whether all servers can read a field or value of that size. For three sizes, these releases
// expect another form than all others, and no form suits both.
bool has_portable_cell(std::size_t string_bytes);
inline constexpr ByteView kReleasesWithShortCells =
    "Redis 8.8.0 to 8.8.4 and 8.10.0 to 8.10.3, and Valkey 9.1.0 to 9.1.2";

class StreamWriter {
 public:
  // The encoding is kStreamWithCounters or kStreamWithActiveTimes.
  StreamWriter(Bytes& out, Encoding encoding);

  // IDs must ascend.
  void add(EntryId id, std::span<const ByteView> fields_and_values);
  void finish(const StreamState& state);

 private:
  // Cells of a listpack, without its header.
  struct Cells {
    void add(std::int64_t number);
    void add(ByteView text);
    void end_cell(std::size_t begin);

    Bytes bytes;
    std::size_t count = 0;
  };

  bool has_node_fields(std::span<const ByteView> fields_and_values) const;
  void end_node();
  void put_group(const Group& group);

  Bytes& out_;
  Encoding encoding_;
  std::size_t node_count_at_;
  std::uint32_t nodes_ = 0;
  std::uint64_t entries_ = 0;
  EntryId first_id_;

  EntryId node_id_;
  std::vector<Bytes> node_fields_;
  std::int64_t node_entries_ = 0;
  Cells node_;
};

}  // namespace kvorum::rdb
