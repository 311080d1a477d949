#include "kv/types/descriptor.h"

#include "base/ascii.h"

namespace kvorum::kv {

std::optional<Type> type_from_name(ByteView name) {
  for (const auto type : kAllTypes) {
    if (same_word(name, descriptor_of(type).name())) {
      return type;
    }
  }
  return std::nullopt;
}

std::optional<RestoredValue> read_rdb_value(Table& table, const RdbInput& input) {
  for (const auto type : kAllTypes) {
    if (const auto& descriptor = descriptor_of(type); descriptor.rdb_kind() == input.info.kind) {
      return descriptor.read_rdb(table, input);
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::kv
