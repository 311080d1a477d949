// The set type.
#include "kv/types/common.h"

namespace kvorum::kv {
namespace {

ByteView set_object_encoding(const Table& table, const Row& row) {
  return outgrew_compact_encoding(table, row) ? "hashtable" : "intset";
}

std::optional<RestoredValue> read_rdb_set(Table&, const RdbInput& input) {
  return read_rdb_items(Type::kSet, input);
}

}  // namespace

constexpr TypeDescriptor kSetType{
    .name = "set",
    .object_encoding = set_object_encoding,
    .nominal_bytes = plain_nominal_bytes,
    .reply = reply_element_names,
    .is_sortable = true,
    .rdb_kind = rdb::Kind::kSet,
    .rdb_encoding = plain_rdb_encoding,
    .write_rdb = write_rdb_items,
    .read_rdb = read_rdb_set,
};

}  // namespace kvorum::kv
