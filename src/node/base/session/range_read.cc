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

bool RangeRead::read_shares(const PageOf& page_of) {
  constexpr std::size_t kSpareKeys = 16;
  if (unread.empty() || !page.keys.empty()) {
    return false;
  }
  const auto share = count * 5 / 4 / unread.size() + kSpareKeys;
  if (2 * share > count) {
    return false;
  }
  auto trial = *this;
  for (const auto id : unread) {
    auto part = page_of(id, trial.range, share);
    if (!part || (part->cursor && part->keys.size() < share)) {  // it has met another limit
      return false;
    }
    trial.add(std::move(*part));
  }
  if (trial.page.cursor && trial.page.keys.size() < count) {
    return false;
  }
  *this = std::move(trial);
  unread.clear();
  return true;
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
