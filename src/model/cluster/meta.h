// What the metadata group (Raft group 0) holds. It is an ordinary partition: these are its rows,
// and registering a member is an ordinary SETNX, so the first incarnation that registers is the
// node's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"

namespace kvorum {

inline constexpr PartitionId kMetaPartition{0};

// Row "member/<node>", value: the incarnation in hex.
Bytes member_row_key(NodeId node);
Bytes encode(Incarnation incarnation);
std::optional<Incarnation> decode_incarnation(ByteView value);

// Row "disk/<node>", value as above: the incarnation that is to vote for the node, since it lost
// the disk with the registered one (node/replication/ordered/leadership/voter_recovery.h).
Bytes disk_row_key(NodeId node);

// Row "replica/<node>": as which the node's leaderless half makes dots (model/dot.h), and whether
// nobody waits for that one any more (dynamo/core.h). Changed by compare-and-set alone, so that a
// fence hits the replica that it is meant for and no later one.
struct ReplicaRow {
  Incarnation incarnation;
  WallMs checked;  // when the node last had to ask whether it was fenced, by its own clock
  bool fenced = false;
  friend bool operator==(const ReplicaRow&, const ReplicaRow&) = default;
};
Bytes replica_row_key(NodeId node);
Bytes encode(const ReplicaRow& row);
std::optional<ReplicaRow> decode_replica(ByteView value);

// Row "voters": node ids of the data partitions' voters, separated by blanks.
inline constexpr ByteView kVotersRowKey = "voters";
Bytes encode(const std::vector<NodeId>& nodes);
std::optional<std::vector<NodeId>> decode_nodes(ByteView value);

// Row "users": access::Users; none until they are changed for the first time.
inline constexpr ByteView kUsersRowKey = "users";
inline constexpr ByteView kPasswordKey = "requirepass";  // node/base/auth/cluster_password.h
inline constexpr ByteView kPeerPasswordsKey = "peer-passwords";  // node/base/auth/peer_passwords.h

// Row "formation": the random number that tells this cluster from others of its name, in hex.
inline constexpr ByteView kFormationRowKey = "formation";

// Row "version": the cluster's version (node/base/version.h) in decimal; none is 1.
inline constexpr ByteView kVersionRowKey = "version";

// Only in a cluster that was restored: "<backup> <index>", the first in hex.
inline constexpr ByteView kOriginRowKey = "origin";
struct Origin {
  std::uint64_t backup = 0;  // its id; 0: the cluster began empty
  Index index;               // where the log of group 0 began
};
Bytes encode(const Origin& origin);
Origin decode_origin(ByteView value);

// What CONFIG SET has changed for the whole cluster (node/base/cluster/settings.h).
inline constexpr ByteView kSettingsRowKey = "settings";

inline constexpr ByteView kScriptCatalogName = "scripts";  // no key; only for PeerOp::kHear

// In Unix milliseconds, as decimal numbers (node/base/cluster/last_backup.h).
inline constexpr ByteView kLastBackupKey = "last-backup";
inline constexpr ByteView kHistoryTimeKey = "history-time";

}  // namespace kvorum
