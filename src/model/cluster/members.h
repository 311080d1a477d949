// The members of a cluster, as group 0 stores them (docs/internals/cluster.md, Membership changes).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum {

inline constexpr std::size_t kMaxMembers = 64;
inline constexpr std::uint32_t kMaxNodeId = 999;
// Five tolerate two failures, and more would make every write wait for more disks.
inline constexpr std::size_t kMaxVoters = 5;

struct NodeAddress {
  std::string host;
  std::uint16_t client_port = 0;
  std::uint16_t peer_port = 0;

  bool is_loopback() const;
  std::string client_text() const;
  friend bool operator==(const NodeAddress&, const NodeAddress&) = default;
};

// Where clients reach a node, if that differs from where it listens. A port of 0 is not published.
struct AnnouncedAddress {
  std::string host;  // empty: the node announces nothing
  std::uint16_t client_port = 0;
  std::uint16_t sentinel_port = 0;
  std::uint16_t http_port = 0;

  std::string client_text() const;
  friend bool operator==(const AnnouncedAddress&, const AnnouncedAddress&) = default;
};
using AnnouncedAddresses = std::map<NodeId, AnnouncedAddress>;

enum class MemberState : std::uint8_t {
  kJoining,  // a learner that has not caught up yet
  kActive,
  kLeaving,   // gives up its votes and its leaderless data
  kStopping,  // has given up everything, and shuts down
  kLost,      // removed while it was down: nobody talks to it or waits for it
};
const char* to_string(MemberState state);
std::optional<MemberState> parse_member_state(ByteView word);

struct ClusterMember {
  NodeId id;
  NodeAddress address = {};
  MemberState state = MemberState::kActive;
  bool voter = false;     // what the leader of each group works towards
  bool moved = false;     // has changed its address, so configuration files may be out of date
  bool forced = false;    // is leaving, and is lost if it goes down meanwhile
  std::string zone = {};  // --zone; empty: none
  bool away = false;      // was silent for replace-replicas-after, and receives no replicas

  friend bool operator==(const ClusterMember&, const ClusterMember&) = default;
};

struct MemberList {
  std::uint64_t version = 0;           // rises with each change; 0: not stored yet
  std::vector<NodeId> founders;        // the nodes at bootstrap
  std::vector<ClusterMember> members;  // ascending by id
  std::vector<NodeId> removed;         // ids are never used again
  Formation recovery;                  // the bootstrap id of the last recovery; 0: none

  const ClusterMember* find(NodeId id) const;
  ClusterMember* find(NodeId id);
  std::vector<NodeId> in_state(MemberState state) const;
  std::vector<NodeId> voters() const;
  bool is_removed(NodeId id) const;
  // Whether a node was ever added or removed.
  bool has_changed() const;
  // Above all ids that were ever used.
  NodeId next_id() const;
  friend bool operator==(const MemberList&, const MemberList&) = default;
};

// Text: a line for the list and one for each member, all of which begin with "member".
Bytes encode(const MemberList& list);
std::optional<MemberList> decode_members(ByteView text);

// Text: a line for each node.
Bytes encode_announced(const AnnouncedAddresses& addresses);
// Skips malformed lines.
AnnouncedAddresses decode_announced(ByteView text);

// Letters, digits, and the characters - _ and . after the first; at most 63.
bool is_zone_name(ByteView name);

bool has_node(const std::vector<NodeId>& nodes, NodeId node);
// "1,2,3", or "-" for none.
std::string join_nodes(const std::vector<NodeId>& nodes);
std::optional<std::vector<NodeId>> split_nodes(ByteView text);

}  // namespace kvorum
