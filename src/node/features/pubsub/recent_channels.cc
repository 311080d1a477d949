#include "node/features/pubsub/recent_channels.h"

#include <algorithm>
#include <vector>

#include "base/codec.h"

namespace kvorum::node {

std::size_t RecentChannels::entry_bytes(ByteView name) {
  return kTreeNodeBytes<Channels::value_type> + string_bytes(name.size());
}

void RecentChannels::add(const Publication& message, EntryPosition position) {
  if (channels_.insert_or_assign({message.kind, Bytes(message.channel)}, position).second) {
    bytes_ += entry_bytes(message.channel);
  }
  while (bytes_ > kMaxBytes) {
    forget_older_half();
  }
}

void RecentChannels::forget_older_half() {
  std::vector<EntryPosition> positions;
  each([&](const Publication&, EntryPosition last) { positions.push_back(last); });
  std::ranges::sort(positions, {}, &EntryPosition::index);
  forgotten_ = positions[(positions.size() - 1) / 2];
  std::erase_if(channels_, [this](const auto& entry) {
    const bool is_old = entry.second.index <= forgotten_.index;
    bytes_ -= is_old ? entry_bytes(entry.first.second) : 0;
    return is_old;
  });
}

Bytes RecentChannels::encode() const {
  Bytes out;
  const auto put_position = [&out](EntryPosition position) {
    put_varint(out, position.term.value());
    put_varint(out, position.index.value());
  };
  put_position(forgotten_);
  each([&](const Publication& channel, EntryPosition last) {
    put_varint(out, index_of(channel.kind));
    put_bytes(out, channel.channel);
    put_position(last);
  });
  return out;
}

std::optional<RecentChannels> RecentChannels::decode(ByteView bytes) {
  Reader reader(bytes);
  const auto take_position = [&reader] {
    return EntryPosition{Term(reader.varint()), Index(reader.varint())};
  };
  RecentChannels recent(take_position());
  while (reader.ok() && !reader.done()) {
    const auto kind = reader.fixed<TopicKind>();
    const auto name = reader.bytes();
    if (kind != TopicKind::kChannel && kind != TopicKind::kShard) {
      return std::nullopt;
    }
    recent.add({kind, name, {}}, take_position());
  }
  return reader.ok() ? std::optional(std::move(recent)) : std::nullopt;
}

}  // namespace kvorum::node
