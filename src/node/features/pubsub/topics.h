// A table of channels, patterns and shard channels, which have separate namespaces.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>

#include "base/bytes.h"
#include "kv/base/glob.h"
#include "node/base/client_memory.h"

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
    std::unique_ptr<kv::Glob> glob;  // only for long patterns
  };
  using Entries = std::map<Bytes, Entry, std::less<>>;

  const Entries& of(TopicKind kind) const { return entries_[index_of(kind)]; }
  bool empty() const { return entries_[0].empty() && entries_[1].empty() && entries_[2].empty(); }
  // Without what the values allocate.
  std::size_t memory_bytes() const { return memory_bytes_; }
  // What a new name adds to that.
  static std::size_t entry_bytes(TopicKind kind, ByteView name) {
    return kTreeNodeBytes<typename Entries::value_type> + string_bytes(name.size()) +
           (is_compiled(kind, name) ? kv::Glob(name).memory_bytes() : 0);
  }

  const Value* find(TopicKind kind, ByteView name) const {
    const auto found = of(kind).find(name);
    return found == of(kind).end() ? nullptr : &found->second.value;
  }

  Value& find_or_add(TopicKind kind, ByteView name) {
    const auto [entry, added] = entries_[index_of(kind)].try_emplace(Bytes(name));
    if (added) {
      entry->second.glob = is_compiled(kind, name) ? std::make_unique<kv::Glob>(name) : nullptr;
      memory_bytes_ += bytes_of(*entry);
    }
    return entry->second.value;
  }

  void erase(TopicKind kind, ByteView name) {
    auto& entries = entries_[index_of(kind)];
    if (const auto found = entries.find(name); found != entries.end()) {
      memory_bytes_ -= bytes_of(*found);
      entries.erase(found);
    }
  }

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
      if (entry.glob != nullptr ? entry.glob->matches(message.channel)
                                : kv::glob_matches(pattern, message.channel)) {
        visit(TopicKind::kPattern, pattern, entry.value);
      }
    }
  }

 private:
  static bool is_compiled(TopicKind kind, ByteView name) {
    constexpr std::size_t kMaxInterpretedBytes = 128;
    return kind == TopicKind::kPattern && name.size() > kMaxInterpretedBytes;
  }
  static std::size_t bytes_of(const typename Entries::value_type& entry) {
    return entry_bytes(TopicKind::kChannel, entry.first) +
           (entry.second.glob != nullptr ? entry.second.glob->memory_bytes() : 0);
  }

  std::array<Entries, kTopicKinds.size()> entries_;
  std::size_t memory_bytes_ = 0;
};

}  // namespace kvorum::node
