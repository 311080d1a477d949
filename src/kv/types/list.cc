// The list type.
#include "kv/types/common.h"

namespace kvorum::kv {
namespace {

ByteView list_object_encoding(const Table&, const Row&) { return "quicklist"; }

std::optional<RestoredValue> read_rdb_list(Table&, const RdbInput& input) {
  return read_rdb_items(Type::kList, input);
}

}  // namespace

constexpr TypeDescriptor kListType{
    .name = "list",
    .object_encoding = list_object_encoding,
    .nominal_bytes = plain_nominal_bytes,
    .reply = reply_element_names,
    .is_sortable = true,
    .rdb_kind = rdb::Kind::kList,
    .rdb_encoding = plain_rdb_encoding,
    .write_rdb = write_rdb_items,
    .read_rdb = read_rdb_list,
};

}  // namespace kvorum::kv
