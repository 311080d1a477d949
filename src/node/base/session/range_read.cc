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
  auto keys = kv::take_recorded_array(reader);
  if (Reader ahead = reader; keys == 2) {  // a page, unless a second key follows
    const auto cursor = kv::take_recorded_value(ahead);
    const auto listed = kv::take_recorded_array(ahead);
    if (ahead.ok()) {
      part.cursor =
          cursor.starts_with('$') ? std::optional<Bytes>(kv::recorded_bulk(cursor)) : std::nullopt;
      keys = listed;
      reader = ahead;
    }
  }
  for (; keys > 0; --keys) {
    const auto value = kv::take_recorded_value(reader);
    if (!reader.ok() || !value.starts_with('$')) {
      return false;
    }
    if (const auto key = kv::recorded_bulk(value); range.contains(key)) {
      part.keys.emplace_back(key);
    }
    if (part.keys.size() > 2 * KeyPage::kMaxKeys) {  // the reply to KEYS can be long
      add({std::exchange(part.keys, {}), std::nullopt});
    }
  }
  add(std::move(part));
  return reader.ok() && reader.done();
}

}  // namespace kvorum::node
