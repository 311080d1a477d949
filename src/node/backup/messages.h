// What nodes tell each other for a backup.
#pragma once

#include <optional>
#include <vector>

#include "model/peer_command.h"
#include "model/query.h"

namespace kvorum::node {

struct BackupMessage {
  enum class Type : std::uint8_t {
    kLogMarker,  // to the leader of an ordered partition
    kReadPage,   // to a leaderless replica (replica_pages.h); number = the first hash; answered
    // For placed partitions (source.h).
    kCapture,      // to their leader, which also logs the marker
    kCommitted,    // from it, and then to all nodes: these partitions have committed the marker
    kCaptured,     // from it; body = a CapturedPartition
    kReadRecords,  // body = a RecordsRequest; answered with a RecordsPiece
    kKeep,         // the capture is still needed
    kRelease,      // either node has given it up
    // From kTransferWindowsSince on, these replace kReadRecords (stream_sender.h).
    kStream,  // body = a StreamCredit, for these partitions in this order
    kPiece,   // from the source; body = a StreamPiece
  };

  Type type = Type::kLogMarker;
  std::vector<PartitionId> partitions = {};
  std::uint64_t number = 0;  // from kCaptured on: the marker's id
  ByteView body = {};        // by default the marker

  Query to_query(NodeId from, NodeId to) const {
    const PeerCommand command{PeerOp::kBackup,
                              static_cast<std::int64_t>(type),
                              static_cast<std::int64_t>(number),
                              {body}};
    return {from, to, 0, KeyspaceId(), partitions, command.encode(), type == Type::kPiece};
  }

  // The result borrows from the query, and has at least one partition.
  static std::optional<BackupMessage> of(const Query& query) {
    const auto command = PeerCommand::decode(PeerOp::kBackup, query.command);
    if (query.partitions.empty() || !command || command->args.size() != 1) {
      return std::nullopt;
    }
    return BackupMessage{static_cast<Type>(command->number), query.partitions,
                         static_cast<std::uint64_t>(command->number2), command->args[0]};
  }
};

}  // namespace kvorum::node
