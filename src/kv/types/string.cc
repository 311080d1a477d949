// The string type. Its Elements are the bytes of a flat string, or the pages of a paged one.
#include <algorithm>

#include "base/work_containers.h"
#include "kv/base/number.h"
#include "kv/storage/string_value.h"
#include "kv/types/common.h"
#include "rdb/writer.h"

namespace kvorum::kv {
namespace {

ByteView string_object_encoding(const Table& table, const Row& row) {
  constexpr std::size_t kMaxEmbeddedBytes = 44;
  if (row.is_flat_string() && parse_integer(row.value())) {
    return "int";
  }
  return table.value_bytes(row) > kMaxEmbeddedBytes ? "raw" : "embstr";
}

void reply_whole_string(const Table& table, const Row& row, ReplyWriter& writer, ScoreFormatter) {
  reply_string(table, row, writer);
}

rdb::Encoding string_rdb_encoding(const Elements&) { return rdb::Encoding::kString; }

// Calls stored(bytes) and omitted(count) for the parts of the string, in order.
template <class Stored, class Omitted>
void each_sparse_part(const SparseString& text, const Stored& stored, const Omitted& omitted) {
  std::size_t offset = 0;
  for (auto number = text.next_page(0); number; number = text.next_page(*number + 1)) {
    const auto page = text.page(*number);
    if (page.empty()) {
      continue;  // cold, in a trial
    }
    const auto start = *number * page.size();
    omitted(start - offset);
    offset = std::min(start + page.size(), text.size());
    stored(page.substr(0, offset - start));
  }
  omitted(text.size() - offset);
}

// In the LZF format, a literal of up to 32 bytes follows its length minus one.
void put_lzf_literals(Bytes& out, ByteView bytes) {
  work::charge_bytes(bytes.size());
  while (!bytes.empty()) {
    const auto literal = bytes.substr(0, 32);
    out += static_cast<char>(literal.size() - 1);
    out += literal;
    bytes.remove_prefix(literal.size());
  }
}

// One literal zero, and then references that repeat the previous byte.
void put_lzf_zeros(Bytes& out, std::size_t count) {
  constexpr std::size_t kMinRepeats = 9;
  constexpr std::size_t kMaxRepeats = kMinRepeats + 255;
  for (bool is_first = true; count > 0; is_first = false) {
    work::charge(work::kCompareNs);
    if (is_first || count < kMinRepeats) {
      out.append(2, '\0');
      --count;
    } else {
      const auto repeats = std::min(count, kMaxRepeats);
      out += {'\xe0', static_cast<char>(repeats - kMinRepeats), '\0'};
      count -= repeats;
    }
  }
}

// A string that is mostly omitted pages is compressed, so that these take almost no memory.
void write_rdb_sparse_string(Bytes& out, const SparseString& text) {
  if (2 * text.stored_bytes() > text.size()) {
    rdb::put_length(out, text.size());
    out.reserve(out.size() + text.size() + 64);  // and the end of a payload
    return each_sparse_part(
        text, [&out](ByteView page) { out += page; },
        [&out](std::size_t count) {
          for (; count > work::kCopyStepBytes; count -= work::kCopyStepBytes) {
            out.append(work::kCopyStepBytes, '\0');
            work::charge_bytes(work::kCopyStepBytes);
          }
          out.append(count, '\0');
        });
  }
  Bytes compressed;
  compressed.reserve(text.stored_bytes() + text.stored_bytes() / 16 + text.size() / 80);
  each_sparse_part(
      text, [&compressed](ByteView page) { put_lzf_literals(compressed, page); },
      [&compressed](std::size_t count) { put_lzf_zeros(compressed, count); });
  out += '\xc3';  // marks a compressed string
  rdb::put_length(out, compressed.size());
  rdb::put_length(out, text.size());
  out.reserve(out.size() + compressed.size() + 64);
  work::in_steps(compressed, [&out](ByteView piece) { out += piece; });
}

void write_rdb_string(Bytes& out, const Elements& value, ClockOffset /*offset*/) {
  if (value.large() == nullptr) {
    return rdb::put_string(out, value.bytes());
  }
  if (value.type() == kSortedMapChunk) {
    return write_rdb_sparse_string(out, SparseString(*value.large()));
  }
  reserve_rdb_output(out, value);
  std::size_t size = 0;
  for (const auto& page : value) {
    size += page.name.size();
  }
  rdb::put_length(out, size);
  for (const auto& page : value) {
    out += page.name;
  }
}

std::optional<RestoredValue> read_rdb_string(Table&, const RdbInput& input) {
  Bytes text;
  const auto assign = [&text](const rdb::Item& item) {
    text.reserve(item.name.size());
    work::in_steps(item.name, [&text](ByteView piece) { text += piece; });
  };
  if (!rdb::read_value(input.value, {}, {.on_item = assign})) {
    return std::nullopt;
  }
  return text;
}

}  // namespace

constexpr TypeDescriptor kStringType{
    .name = "string",
    .object_encoding = string_object_encoding,
    .nominal_bytes = plain_nominal_bytes,
    .reply = reply_whole_string,
    .is_sortable = false,
    .rdb_kind = rdb::Kind::kString,
    .rdb_encoding = string_rdb_encoding,
    .write_rdb = write_rdb_string,
    .read_rdb = read_rdb_string,
};

}  // namespace kvorum::kv
