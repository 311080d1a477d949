// Reads and partial writes of strings in any representation.
//
// A flat string is stored in its record. A paged string is a large list (kv/storage/large.h) whose
// elements all have the page size, except the last. Each page is one chunk, so the digest, Undo,
// checkpoints and eviction handle only the pages that a command touches. A sparse string is a paged
// one that omits pages of zeros (kv/storage/sparse_string.h).
//
// The digest depends on the representation. Therefore only a logged command converts a string to
// pages, and the string stays paged until its whole value is replaced.
#pragma once

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <optional>

#include "kv/legacy/rules.h"
#include "kv/storage/sparse_string.h"
#include "kv/storage/table.h"
#include "model/command.h"
#include "model/reply.h"

namespace kvorum::kv {

// Valid until the key changes. A null record reads as the empty string.
class StringValue {
 public:
  using Parts = boost::container::small_vector<ByteView, 2>;

  StringValue(const Table& table, const Row* row);

  // Never needs cold data.
  std::size_t size() const { return size_; }
  const std::optional<SparseString>& sparse() const { return sparse_; }
  // The first offset from this one on that is in the string, and not in an omitted page.
  std::optional<std::size_t> next_stored(std::size_t offset) const;
  // The bytes of the range that exist, without a copy.
  Parts parts(Span range);
  // Whether the part stands for omitted pages, or in a trial for a cold one. It has only zeros.
  static bool is_filler(ByteView part);
  // The same bytes in one buffer, valid until the next call.
  ByteView read(Span range);
  ByteView read() { return read({0, size_}); }
  bool equals(ByteView bytes) { return size_ == bytes.size() && read() == bytes; }
  void reply(Span range, ReplyWriter& writer);
  // Whether a trial has read zeros in place of a cold page.
  bool saw_cold_page() const { return saw_cold_page_; }

 private:
  // The longest part at the start of a range within a paged string.
  ByteView first_part(Span range);

  const Row* row_;
  const Large* pages_;
  std::optional<SparseString> sparse_;
  std::size_t page_bytes_;
  std::size_t size_;
  Bytes buffer_;
  bool saw_cold_page_ = false;
};

inline void reply_string(const Table& table, const Row& row, ReplyWriter& reply) {
  if (row.is_paged()) [[unlikely]] {
    return StringValue(table, &row).reply({0, Row::kMaxBytes}, reply);
  }
  reply.bulk(row.value());
}

// The length up to which the command may extend a string.
inline std::size_t max_string_bytes(const Command& command, std::size_t max_value_bytes) {
  return legacy::keeps_strings_dense(command) ? std::min(max_value_bytes, Row::kMaxBytes)
                                              : Row::kMaxBytes;
}

// Whether a write to this range converts a string of `size` bytes that is not sparse yet.
bool makes_sparse(const Table& table, const Command& command, std::size_t size, Span range);

// Writes to the string at one key on behalf of one command.
class StringWriter {
 public:
  StringWriter(Table& table, const KeyRef& key, const Command& command, Version version)
      : table_(table),
        key_(key),
        command_(command),
        may_convert_(!legacy::keeps_strings_flat(command)),
        version_(version) {}

  // Whether the string is paged after a write that ends at this offset.
  bool uses_pages(std::size_t end) const { return uses_pages(table_.look(key_).row, end); }
  // Whether it is sparse after a write to this range.
  bool is_sparse_after(Span range) const { return is_sparse_after(table_.look(key_).row, range); }
  // Creates the string or extends it with zeros as needed.
  void write(std::size_t offset, ByteView bytes);
  // Call before a change of name or TTL, which rewrites a flat string. Converts a very long one, so
  // that later changes do not. Ignores other types. Returns the key's current location.
  Spot prepare_metadata_change();

 private:
  bool uses_pages(const Row* row, std::size_t end) const;
  bool is_sparse_after(const Row* row, Span range) const;
  Spot convert(const Spot& spot);
  Spot convert_to_sparse(const Spot& spot);
  // Keeps the key's deadline and tag.
  Spot replace_value(const Spot& spot, Large pages);

  Table& table_;
  KeyRef key_;
  const Command& command_;
  bool may_convert_;
  Version version_;
};

}  // namespace kvorum::kv
