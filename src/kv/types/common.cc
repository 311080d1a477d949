#include "kv/types/common.h"

#include "base/work_containers.h"
#include "rdb/writer.h"

namespace kvorum::kv {

bool outgrew_compact_encoding(const Table& table, const Row& row) {
  return table.elements(row).marks() != 0;
}

NominalBytes plain_nominal_bytes(const Large& value) { return {.elements = value.value_bytes()}; }

void reply_element_names(const Table& table, const Row& row, ReplyWriter& writer, ScoreFormatter) {
  const auto elements = table.elements(row);
  writer.array(elements.size());
  for (const auto& element : elements) {
    writer.bulk(element.name);
  }
}

void reserve_rdb_output(Bytes& out, const Elements& value) {
  if (const auto* large = value.large()) {
    out.reserve(out.size() + large->value_bytes() + large->value_bytes() / 8);
  }
}

bool has_duplicate_names(const Elements& elements) {
  work::Set<ByteView> names;
  names.reserve(elements.size());
  for (const auto& element : elements) {
    if (!names.insert(element.name).second) {
      return true;
    }
  }
  return false;
}

rdb::Encoding plain_rdb_encoding(const Elements& value) {
  return rdb::plain_encoding(descriptor_of(value.type()).rdb_kind());
}

void write_rdb_items(Bytes& out, const Elements& value, ClockOffset /*offset*/) {
  const auto kind = descriptor_of(value.type()).rdb_kind();
  reserve_rdb_output(out, value);
  rdb::put_length(out, value.size());
  for (const auto& element : value) {
    rdb::put_item(out, kind, {element.name, element.value, element.score});
  }
}

std::optional<RestoredValue> read_rdb_items(Type type, const RdbInput& input) {
  Packed packed(type);
  const auto append = [&packed](const rdb::Item& item) {
    packed.append(Element{item.name, item.value, item.score});
  };
  if (!rdb::read_value(input.value, {}, {.on_item = append}) || packed.size() == 0 ||
      (!is_sequence(type) && has_duplicate_names(packed.elements()))) {
    return std::nullopt;
  }
  return packed;
}

}  // namespace kvorum::kv
