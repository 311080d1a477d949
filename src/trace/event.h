// What a traced node records: the messages that it sends and receives, and changes of its state.
// The encoding passes between processes of one program, so it has no version.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/dot.h"

namespace kvorum::trace {

enum class Kind : std::uint8_t {
  kReset,  // the trace or the process begins; the node's whole state follows
  kSend,
  kReceive,
  kValue,     // `states` has the new state of one key
  kConflict,  // `states` has one key with the dot of the winner, then the losing sibling
  kRole,      // `name` is the new Raft role
  kMessagesEnd,
  kStateEnd,
};

enum class Topic : std::uint8_t {
  kElection,
  kReplication,
  kAcknowledgement,
  kRead,
  kRepair,
  kBackground,  // heartbeats, comparisons that find no difference, and other keyspaces
};

struct Sibling {
  std::optional<std::string> value;  // nothing: a tombstone
  Dot dot;                           // leaderless keys only

  friend bool operator==(const Sibling&, const Sibling&) = default;
};

struct KeyState {
  std::string key;
  std::vector<Sibling> siblings;  // none: the key is absent
  std::vector<Dot> clock;         // leaderless keys: the vector clock
  std::uint64_t index = 0;        // ordered keys: the log index of the last write

  friend bool operator==(const KeyState&, const KeyState&) = default;
};

struct Event {
  Kind kind = Kind::kReset;
  std::int64_t at_ns = 0;  // by a clock that all nodes share
  NodeId node;
  NodeId peer;
  PartitionId partition;
  std::uint64_t term = 0;  // of kRole

  std::uint64_t fingerprint = 0;  // of a message's content: the same at both ends
  // The rest describes a message. Only kSend has it.
  std::uint64_t exchange = 0;  // shared by a request and its reply; 0: neither
  bool is_reply = false;
  bool link_down = false;
  Topic topic = Topic::kBackground;
  std::string name;
  std::string detail;
  std::vector<std::string> keys;  // that it is about, besides those of `states`
  std::vector<KeyState> states;

  friend bool operator==(const Event&, const Event&) = default;
};

void encode(const Event& event, Bytes& out);
// Stops at an incomplete event, which a killed process may leave at the end.
void decode_events(ByteView bytes, std::vector<Event>& out);

}  // namespace kvorum::trace
