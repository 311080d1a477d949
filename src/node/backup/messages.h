// What a node that takes a backup asks of the others. The query names one partition.
#pragma once

#include <cstdint>
#include <optional>

#include "model/command.h"
#include "model/peer_command.h"
#include "model/query.h"
#include "node/commands/arguments.h"

namespace kvorum::node {

struct BackupMessage {
  enum class Type : std::uint8_t {
    kLogMarker,  // to the leader of an ordered partition; not answered
    kReadPage,   // to a leaderless replica (node/backup/replica_pages.h)
  };

  Type type = Type::kLogMarker;
  PartitionId partition;
  std::uint64_t first_hash = 0;  // of the page
  ByteView marker = {};

  Query to_query(NodeId from, NodeId to) const {
    return {from,
            to,
            0,
            KeyspaceId(),
            {partition},
            PeerCommand{PeerOp::kBackup,
                        static_cast<std::int64_t>(type),
                        static_cast<std::int64_t>(first_hash),
                        {marker}}
                .encode()};
  }

  // The result borrows from the query.
  static std::optional<BackupMessage> of(const Query& query) {
    const auto command = PeerCommand::decode(PeerOp::kBackup, query.command);
    if (query.partitions.size() != 1 || !command || command->args.size() != 1) {
      return std::nullopt;
    }
    return BackupMessage{static_cast<Type>(command->number), query.partitions[0],
                         static_cast<std::uint64_t>(command->number2), command->args[0]};
  }
};

}  // namespace kvorum::node
