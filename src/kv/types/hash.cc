// The hash type.
#include <algorithm>
#include <vector>

#include "base/work_containers.h"
#include "kv/storage/field_ttls.h"
#include "kv/types/common.h"
#include "rdb/writer.h"

namespace kvorum::kv {
namespace {

ByteView hash_object_encoding(const Table& table, const Row& row) {
  if (outgrew_compact_encoding(table, row)) {
    return "hashtable";
  }
  return FieldTtls(table.large(row)).empty() ? "listpack" : "listpackex";
}

NominalBytes hash_nominal_bytes(const Large& value) {
  return {.elements = value.value_bytes(), .metadata = FieldTtls(&value).bytes()};
}

void reply_whole_hash(const Table& table, const Row& row, ReplyWriter& writer, ScoreFormatter) {
  const auto fields = table.elements(row);
  writer.map(fields.size());
  for (const auto& field : fields) {
    writer.bulk(field.name);
    writer.bulk(field.value);
  }
}

rdb::Encoding hash_rdb_encoding(const Elements& fields) {
  return FieldTtls(fields.large()).empty() ? rdb::Encoding::kHash : rdb::Encoding::kHashWithTtls;
}

void write_rdb_hash(Bytes& out, const Elements& fields, ClockOffset offset) {
  const FieldTtls ttls(fields.large());
  if (ttls.empty()) {
    return write_rdb_items(out, fields, offset);
  }
  reserve_rdb_output(out, fields);
  const auto earliest = ttls.earliest().value();
  put_fixed(out, offset.to_system(WallMs(earliest)).value());
  rdb::put_length(out, fields.size());
  for (const auto& field : fields) {
    const auto deadline = ttls.of(field.name);
    rdb::put_length(out, deadline ? deadline->value() - earliest + 1 : 0);
    rdb::put_item(out, rdb::Kind::kHash, {field.name, field.value});
  }
}

// Leaves out the fields that have expired.
std::optional<RestoredValue> read_rdb_hash_with_ttls(Table& table, const RdbInput& input) {
  Packed packed(Type::kHash);
  std::vector<std::int64_t> deadlines;
  const auto append = [&](const rdb::Item& item) {
    const auto ms = table.clock_offset().to_log_if_set(item.deadline_ms);
    if (item.deadline_ms == 0 || ms > input.now.value()) {
      packed.append(item.name, item.value);
      work::push_back(deadlines, std::min(ms, kMaxFieldDeadlineMs));
    }
  };
  if (!rdb::read_value(input.value, {}, {.on_item = append}) ||
      has_duplicate_names(packed.elements())) {
    return std::nullopt;
  }
  if (packed.size() == 0) {
    return packed;
  }
  auto hash = table.make_large(packed.elements());
  auto deadline = deadlines.begin();
  for (const auto& field : packed.elements()) {
    if (const auto ms = *deadline++; ms != 0) {
      FieldTtls::set(hash, field.name, WallMs(ms));
    }
  }
  return hash;
}

std::optional<RestoredValue> read_rdb_hash(Table& table, const RdbInput& input) {
  return input.info.has_field_ttls ? read_rdb_hash_with_ttls(table, input)
                                   : read_rdb_items(Type::kHash, input);
}

}  // namespace

constexpr TypeDescriptor kHashType{
    .name = "hash",
    .object_encoding = hash_object_encoding,
    .nominal_bytes = hash_nominal_bytes,
    .reply = reply_whole_hash,
    .is_sortable = false,
    .rdb_kind = rdb::Kind::kHash,
    .rdb_encoding = hash_rdb_encoding,
    .write_rdb = write_rdb_hash,
    .read_rdb = read_rdb_hash,
};

}  // namespace kvorum::kv
