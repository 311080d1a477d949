// Whether the leaderless keyspace with which every cluster begins has ever been written to.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum {

inline constexpr ByteView kFastKeyspace = "fast";

struct KeyspaceUse {
  // kUnknown counts as used. kUsed is final.
  enum class State : std::uint8_t { kUnknown, kUnused, kUsed };

  State state = State::kUnknown;
  std::vector<NodeId> empty_nodes;  // with kUnknown: those that have reported no keys and no writes

  bool is_unused() const { return state == State::kUnused; }
  friend bool operator==(const KeyspaceUse&, const KeyspaceUse&) = default;
};

// A line of the keyspace table, or nothing for the default value.
Bytes encode_use(const KeyspaceUse& use);
// Takes the line without its first word.
bool decode_use(ByteView line, KeyspaceUse& use);

}  // namespace kvorum
