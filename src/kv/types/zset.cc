// The sorted set type.
#include <utility>
#include <vector>

#include "kv/storage/packed.h"
#include "kv/types/common.h"

namespace kvorum::kv {
namespace {

ByteView zset_object_encoding(const Table& table, const Row& row) {
  return outgrew_compact_encoding(table, row) ? "skiplist" : "listpack";
}

// Each member is stored a second time, ordered by name.
NominalBytes zset_nominal_bytes(const Large& value) {
  return {.elements = 2 * value.value_bytes() + value.size()};
}

void reply_whole_zset(const Table& table, const Row& row, ReplyWriter& writer,
                      ScoreFormatter format) {
  const auto members = table.elements(row);
  writer.map(members.size());
  for (const auto& member : members) {
    writer.bulk(member.name);
    writer.real(format(member.score));
  }
}

std::optional<RestoredValue> read_rdb_zset(Table&, const RdbInput& input) {
  const auto unsorted = read_rdb_items(Type::kZset, input);
  if (!unsorted) {
    return std::nullopt;
  }
  const auto elements = std::get<Packed>(*unsorted).elements();
  std::vector<Scored> members;
  members.reserve(elements.size());
  for (const auto& element : elements) {
    members.emplace_back(element.score, element.name);
  }
  return sorted(elements, std::move(members));
}

}  // namespace

constexpr TypeDescriptor kZsetType{
    .name = "zset",
    .object_encoding = zset_object_encoding,
    .nominal_bytes = zset_nominal_bytes,
    .reply = reply_whole_zset,
    .is_sortable = true,
    .rdb_kind = rdb::Kind::kZset,
    .rdb_encoding = plain_rdb_encoding,
    .write_rdb = write_rdb_items,
    .read_rdb = read_rdb_zset,
};

}  // namespace kvorum::kv
