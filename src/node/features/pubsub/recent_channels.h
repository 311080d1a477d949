// The channels of a log's latest messages. A new leader sends them to all nodes, which can then
// tell whose subscribers have missed a message of the former leader.
#pragma once

#include <map>
#include <optional>
#include <utility>

#include "base/ids.h"
#include "node/features/pubsub/topics.h"

namespace kvorum::node {

struct EntryPosition {
  Term term = {};
  Index index = {};
};

class RecentChannels {
 public:
  // Beyond it the older half is forgotten.
  static constexpr std::size_t kMaxBytes = std::size_t{32} << 10;

  RecentChannels() = default;
  explicit RecentChannels(EntryPosition forgotten) : forgotten_(forgotten) {}

  void add(const Publication& message, EntryPosition position);
  // Up to here, any channel may have had messages.
  EntryPosition forgotten() const { return forgotten_; }
  // Calls visit(channel, position of its last message).
  template <class Visit>
  void each(Visit visit) const {
    for (const auto& [channel, last] : channels_) {
      visit(Publication{channel.first, channel.second, {}}, last);
    }
  }
  std::size_t memory_bytes() const { return bytes_; }

  Bytes encode() const;
  static std::optional<RecentChannels> decode(ByteView bytes);

 private:
  using Channels = std::map<std::pair<TopicKind, Bytes>, EntryPosition>;

  static std::size_t entry_bytes(ByteView name);
  void forget_older_half();

  EntryPosition forgotten_;
  Channels channels_;
  std::size_t bytes_ = 0;
};

}  // namespace kvorum::node
