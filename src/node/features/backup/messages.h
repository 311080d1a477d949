// What nodes tell each other for a backup.
#pragma once

#include <optional>
#include <vector>

#include "model/cluster/peer_command.h"
#include "model/cluster/query.h"

namespace kvorum::node {

struct BackupMessage {
  static constexpr PeerOp kOp = PeerOp::kBackup;
  enum class Type : std::uint8_t {
    kLogMarker,  // to the leader of an ordered partition
    kReadPage,   // to a leaderless replica; the whole message is a PageRequest (replica_pages.h)
    // For placed partitions (source.h).
    kCapture,    // to their leader, which also logs the marker
    kCommitted,  // from it, and then to all nodes: these partitions have committed the marker
    kCaptured,   // from it; body = a CapturedPartition
    kKeep = 6,   // the capture is still needed
    kRelease,    // either node has given it up
    kStream,     // body = a StreamCredit, for these partitions in this order (stream_sender.h)
    kPiece,      // from the source; body = a StreamPiece
    // Before the capture, from cluster version 22 on (Checkpointer::prepare_backup()).
    kPrepare,    // to their leader, which answers with one of the next two
    kPreparing,  // the backup should wait
    kPrepared,
  };

  Type type = Type::kLogMarker;
  std::vector<PartitionId> partitions = {};
  std::uint64_t marker_id = 0;  // from kCaptured to kPiece
  ByteView body = {};           // by default the marker

  static void each_field(auto& self, auto& field) {
    field.command_header(self.type, self.marker_id);
    field.arguments(self.body);
    field.require(self.type <= Type::kPrepared);
  }

  Query to_query(NodeId from, NodeId to) const {
    return {from, to, 0, KeyspaceId(), partitions, encode_message(*this), type == Type::kPiece};
  }

  // The result borrows from the query, and has at least one partition.
  static std::optional<BackupMessage> of(const Query& query) {
    auto message =
        query.partitions.empty() ? std::nullopt : decode_message<BackupMessage>(query.command);
    if (message) {
      message->partitions = query.partitions;
    }
    return message;
  }
};

}  // namespace kvorum::node
