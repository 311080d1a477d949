// A paged string that stores only the pages that have a set bit.
//
// It has the layout of a stream, so the key's record does not list its chunks. The first sorted map
// leads from page numbers to full pages, each in a chunk of its own. The header holds the length
// and the number of set bits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "kv/storage/table.h"

namespace kvorum::kv {

// A write makes a string sparse if it leaves a longer gap. This is part of the log format.
inline constexpr std::size_t kDenseGapPages = 4;
// Of a stored page: its number, and two lengths.
inline constexpr std::size_t kPageOverheadBytes = 8;

// Whether the value takes less space as a sparse string, and is long enough that a write of its
// last byte makes it one. RESTORE follows this, so it is part of the log format too.
bool is_smaller_in_pieces(ByteView value, std::size_t page_bytes);

class SparseString {
 public:
  // Empty unless the row holds a sparse string. Valid until the key changes.
  static std::optional<SparseString> of(const Table& table, const Row* row);

  // `pages` must be those of a sparse string.
  explicit SparseString(const Large& pages) : pages_(&pages) {}

  // An empty string, for write() and Table::put().
  static Large make(Table& table);
  // Extends the string to the end of the write, even if `bytes` is empty.
  static void write(Large& pages, std::size_t page_bytes, std::size_t offset, ByteView bytes);

  // These never need cold data.
  std::size_t size() const { return pages_->stream_.entries_added; }
  std::uint64_t set_bits() const { return pages_->stream_.last_number; }
  std::size_t stored_bytes() const { return pages_->value_bytes(); }
  // The number of the first stored page from this one on.
  std::optional<std::size_t> next_page(std::size_t number) const;

  // The page must be stored. In a trial, a cold page is empty.
  ByteView page(std::size_t number) const;

 private:
  static void write_in_page(Large& pages, std::size_t page_bytes, std::size_t offset,
                            ByteView bytes);

  const Large* pages_;
};

}  // namespace kvorum::kv
