// Turns peer messages into the names, details and versions that a diagram shows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "dynamo/message.h"
#include "model/cluster/forward.h"
#include "raft/message.h"
#include "trace/event.h"

namespace kvorum::trace {

inline constexpr std::size_t kMaxItems = 6;        // commands or keys of one message
inline constexpr std::size_t kMaxTextBytes = 256;  // of a key or value

// What a node last told one peer about one Raft group. A heartbeat that tells more is not idle.
struct Announced {
  Index commit;
  std::uint64_t round = 0;
  std::uint64_t confirmed_round = 0;
};

void describe(const raft::Message& message, Announced& announced, Event& event);
void describe(const Forward& forward, Event& event);
// `merges`: the message is about a keyspace with conflict=merge.
void describe(const dynamo::Message& message, bool merges, Event& event);

// "Read repair + Hinted handoff", for a set of dynamo::Purpose.
std::string purposes_text(std::uint8_t purposes);
// "n1:7", without the incarnation.
std::string version_text(const Dot& dot);
// "{n1:7,n2:3}". Two incarnations of a node get the last digits of their ids: "n1.00ab:7".
std::string clock_text(const dynamo::Context& clock);

// Keeps both ends of a text that is longer than kMaxTextBytes.
std::string clipped(ByteView text);
Sibling sibling_of(const dynamo::Sibling& sibling);
KeyState state_of(ByteView key, const dynamo::Row& row);
// Shows a mergeable record as one version, with the value that a reader sees. `large` is its
// decoded form, if the row is only its summary.
KeyState merged_state_of(ByteView key, const dynamo::Row& row, const dynamo::LargeRecord* large);

}  // namespace kvorum::trace
