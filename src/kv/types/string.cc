// The string type. Its Elements are the bytes of a flat string, or the pages of a paged one.
#include "kv/number.h"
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

void write_rdb_string(Bytes& out, const Elements& value) {
  if (value.large() == nullptr) {
    return rdb::put_string(out, value.bytes());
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
  const auto assign = [&text](const rdb::Item& item) { text = item.name; };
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
