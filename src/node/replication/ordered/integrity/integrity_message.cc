#include "node/replication/ordered/integrity/integrity_message.h"

namespace kvorum::node {

Query to_query(const IntegrityMessage& message, NodeId self, PartitionId partition) {
  auto query = make_query(self, message.peer, message, {partition});
  query.is_bulk = message.type == IntegrityMessage::Type::kChunk;
  return query;
}

std::optional<IntegrityMessage> integrity_message(const Query& query) {
  auto message =
      query.partitions.size() == 1 ? decode_message<IntegrityMessage>(query.command) : std::nullopt;
  if (message) {
    message->peer = query.from;
  }
  return message;
}

}  // namespace kvorum::node
