// Reads and partial writes of strings in either representation.
//
// A flat string is stored in its record. A paged string is a large list (kv/storage/large.h) whose
// elements all have the page size, except the last. Each page is one chunk, so the digest, Undo,
// checkpoints and eviction handle only the pages that a command touches.
//
// The digest depends on the representation. Therefore only a logged command converts a string to
// pages, and the string stays paged until its whole value is replaced.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>

#include "kv/legacy/rules.h"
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
  // The bytes of the range that exist, without a copy.
  Parts parts(Span range);
  // The same bytes in one buffer, valid until the next call.
  ByteView read(Span range);
  ByteView read() { return read({0, size_}); }
  void reply(Span range, ReplyWriter& writer);
  // Whether a trial has read zeros in place of a cold page.
  bool saw_cold_page() const { return !zeros_.empty(); }

 private:
  const Row* row_;
  const Large* pages_;
  std::size_t page_bytes_;
  std::size_t size_;
  Bytes buffer_;
  Bytes zeros_;
};

inline void reply_string(const Table& table, const Row& row, ReplyWriter& reply) {
  if (row.is_paged()) [[unlikely]] {
    return StringValue(table, &row).reply({0, Row::kMaxBytes}, reply);
  }
  reply.bulk(row.value());
}

// Writes to the string at one key on behalf of one command.
class StringWriter {
 public:
  StringWriter(Table& table, const KeyRef& key, const Command& command, Version version)
      : table_(table),
        key_(key),
        may_convert_(!legacy::keeps_strings_flat(command)),
        version_(version) {}

  // Whether the string is paged after a write that ends at this offset.
  bool uses_pages(std::size_t end) const { return uses_pages(table_.look(key_).row, end); }
  // Creates the string or extends it with zeros as needed.
  void write(std::size_t offset, ByteView bytes);
  // Call before a change of name or TTL, which rewrites a flat string. Converts a very long one, so
  // that later changes do not. Ignores other types. Returns the key's current location.
  Spot prepare_metadata_change();

 private:
  bool uses_pages(const Row* row, std::size_t end) const;
  Spot convert(const Spot& spot);

  Table& table_;
  KeyRef key_;
  bool may_convert_;
  Version version_;
};

}  // namespace kvorum::kv
