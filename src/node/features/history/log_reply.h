// What a follower exchanges with a node (docs/internals/backup.md). Any node serves all partitions,
// and asks a replica for those that it lacks.
//
//   KV.BACKUP LOG request   encode_message(LogRequest); the reply is encode_message(LogReply)
//   KV.BACKUP CONFIRM time  all partitions are stored up to this Unix time, in milliseconds. The
//                           nodes keep later entries, and report the time. The reply is OK
//   KV.BACKUP FORGET        deletes that time. The reply is OK
//
// All may be repeated, and fail with -REFUSED below kLogReadsSince. LOG fails with -NOLEADER if
// the node cannot reach a majority of group 0. Its reply comes about 500 ms after the first piece
// is ready at the latest, unless another partition took longer to deliver for the previous request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/cluster/peer_codec.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/version.h"

namespace kvorum::node {

inline constexpr FeatureVersion kLogReadsSince(22);

// The partitions of a request share this limit. An entry is never split, so each node that
// contributes to the reply can exceed its part by one entry.
inline constexpr std::size_t kMaxLogReplyBytes = std::size_t{2} << 20;

// Identifies a log entry. Copied data directories reuse indexes and terms, but with other stamps.
struct LogCursor {
  Index index;
  Term term;
  WallMs stamp;

  friend bool operator==(const LogCursor&, const LogCursor&) = default;
  static void each_field(auto& self, auto& field) { field(self.index, self.term, self.stamp); }
};

struct LogRequest {
  // The last entry that the follower has of each partition that it wants. Without one, the reply
  // has no entries, and continues at the current index.
  std::map<PartitionId, std::optional<LogCursor>> after;

  static void each_field(auto& self, auto& field) { field(self.after); }
};

// The entries up to `index`, which is never inside a series, hold every write that was acknowledged
// before `time`.
struct LogConfirmation {
  Index index;
  WallMs time;               // Unix time: the partition's log time plus its clock offset
  std::uint64_t digest = 0;  // of kv::Machine::summary() at that index
  std::uint64_t keys = 0;    // its `size`

  friend bool operator==(const LogConfirmation&, const LogConfirmation&) = default;
  static void each_field(auto& self, auto& field) {
    field(self.index, self.time, self.digest, self.keys);
  }
};

// The answer for one partition. Only kOk comes with other fields.
struct LogPiece {
  enum class Status : std::uint8_t {
    kOk,
    kUnavailable,  // no replica could answer now, or the partition does not exist
    kTruncated,    // no replica that is up has the next entry any more
    kDiverged,     // the partition's log does not contain the request's entry
  };

  Status status = Status::kUnavailable;
  // The applied entries after the cursor, as the log stores them, in the encoding of model/entry.h.
  // They may end inside a series.
  Bytes entries;
  LogCursor last;  // the cursor for the next request
  // At `last`. Empty if more entries are waiting: the follower then asks again at once, for such
  // partitions only. The node paces those requests.
  std::optional<LogConfirmation> confirmation;

  static void each_field(auto& self, auto& field) {
    field(self.status, self.entries, self.last, self.confirmation);
    field.require(self.status <= Status::kDiverged);
  }
};

struct LogReply {
  ClusterId cluster;
  Formation bootstrap_id;  // if it has changed, the follower's cursors mean nothing
  std::uint32_t cluster_version = 0;
  WallMs time;  // `keyspaces` has every change that was acknowledged before this Unix time
  KeyspaceTable keyspaces;
  std::map<PartitionId, LogPiece> pieces;   // one for each partition of the request
  std::optional<WallMs> history_time = {};  // of the last KV.BACKUP CONFIRM

  static void each_field(auto& self, auto& field) {
    field(self.cluster, self.bootstrap_id, self.cluster_version, self.time, self.history_time);
    field.converted(
        self.keyspaces, [](const KeyspaceTable& table) { return encode(table); }, decode_keyspaces);
    field.rest(self.pieces);  // so that a node can append them without copying
  }
};

}  // namespace kvorum::node
