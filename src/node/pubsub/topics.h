// A table of channels, patterns and shard channels, which have separate namespaces.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>

#include "base/bytes.h"
#include "kv/glob.h"

namespace kvorum::node {

// Sent to peers as one byte.
enum class TopicKind : std::uint8_t { kChannel = 0, kPattern = 1, kShard = 2 };
inline constexpr std::array kTopicKinds = {TopicKind::kChannel, TopicKind::kPattern,
                                           TopicKind::kShard};
constexpr std::size_t index_of(TopicKind kind) { return static_cast<std::size_t>(kind); }

struct Publication {
  TopicKind kind = TopicKind::kChannel;  // never kPattern
  ByteView channel;
  ByteView payload;
};

template <class Value>
class TopicTable {
 public:
  struct Entry {
    Value value = {};
    std::unique_ptr<kv::Glob> glob;  // only for patterns
  };
  using Entries = std::map<Bytes, Entry, std::less<>>;

  const Entries& of(TopicKind kind) const { return entries_[index_of(kind)]; }
  bool empty() const { return entries_[0].empty() && entries_[1].empty() && entries_[2].empty(); }

  const Value* find(TopicKind kind, ByteView name) const {
    const auto found = of(kind).find(name);
    return found == of(kind).end() ? nullptr : &found->second.value;
  }

  Value& find_or_add(TopicKind kind, ByteView name) {
    auto& entry = entries_[index_of(kind)][Bytes(name)];
    if (kind == TopicKind::kPattern && entry.glob == nullptr) {
      entry.glob = std::make_unique<kv::Glob>(name);
    }
    return entry.value;
  }

  void erase(TopicKind kind, ByteView name) { entries_[index_of(kind)].erase(Bytes(name)); }

  // Calls visit(kind, name, value) for the message's channel, then for each matching pattern.
  template <class Visit>
  void match(const Publication& message, Visit visit) const {
    if (const auto* value = find(message.kind, message.channel)) {
      visit(message.kind, message.channel, *value);
    }
    if (message.kind == TopicKind::kShard) {
      return;
    }
    for (const auto& [pattern, entry] : of(TopicKind::kPattern)) {
      if (entry.glob->matches(message.channel)) {
        visit(TopicKind::kPattern, pattern, entry.value);
      }
    }
  }

 private:
  std::array<Entries, kTopicKinds.size()> entries_;
};

}  // namespace kvorum::node
