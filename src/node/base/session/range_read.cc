#include "node/base/session/range_read.h"

#include <utility>

#include "kv/base/kept_reply.h"
#include "model/range_command.h"

namespace kvorum::node {

RangeRead::RangeRead(const Command& command, std::vector<PartitionId> partitions)
    : range(key_range_of(command)), count(page_keys_of(command)), unread(std::move(partitions)) {}

void RangeRead::add(KeyPage part) {
  page.merge(std::move(part), count);
  if (page.cursor) {
    range.end_with(*page.cursor);
  }
}

bool RangeRead::add_reply(ByteView recorded) {
  KeyPage part;
  Reader reader(recorded);
  if (kv::take_recorded_array(reader) != 2) {
    return false;
  }
  if (const auto cursor = kv::take_recorded_value(reader); reader.ok() && cursor.starts_with('$')) {
    part.cursor = Bytes(kv::recorded_bulk(cursor));
  }
  for (auto keys = kv::take_recorded_array(reader); keys > 0; --keys) {
    const auto value = kv::take_recorded_value(reader);
    if (!reader.ok() || !value.starts_with('$')) {
      return false;
    }
    if (const auto key = kv::recorded_bulk(value); range.contains(key)) {
      part.keys.emplace_back(key);
    }
  }
  add(std::move(part));
  return reader.ok() && reader.done();
}

}  // namespace kvorum::node
