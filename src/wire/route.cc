#include "wire/route.h"

#include "base/codec.h"
#include "model/cluster/peer_command.h"

namespace kvorum::wire {
namespace {

enum class StreamKind : std::uint8_t {
  kLog,
  kForwards,
  kLeaderless,
  kLeaderlessBulk,
  kQueries,
  kBulkQueries,
  kAnswer,
};

Route make_route(StreamKind kind, std::uint64_t number, std::size_t bytes, bool is_bulk = false) {
  const auto by_size = bytes > kMaxShortPayloadBytes ? Priority::kLong : Priority::kShort;
  return {is_bulk ? Priority::kBulk : by_size, number << 8 | static_cast<std::uint8_t>(kind)};
}

}  // namespace

Route route_of(PartitionId partition, const raft::Message& message) {
  if (message.type != raft::MessageType::kAppend && message.type != raft::MessageType::kSnapshot) {
    return kUrgentRoute;
  }
  auto bytes = message.data.size();
  for (const auto& entry : message.entries) {
    bytes += entry.payload->size();
  }
  return make_route(StreamKind::kLog, partition.value(), bytes, message.is_bulk);
}

Route route_of(const Forward& forward) {
  return make_route(StreamKind::kForwards, forward.partition.value(), forward.runs->size());
}

// New records are numbered across the partitions of a link (dynamo::Place).
Route route_of(const dynamo::Message& message) {
  return make_route(message.is_bulk() ? StreamKind::kLeaderlessBulk : StreamKind::kLeaderless, 0,
                    message.rows.bytes().size() + message.command.size(), message.is_bulk());
}

Route route_of(const Query& query) {
  const auto op = Reader(query.command).fixed<PeerOp>();
  if (op == PeerOp::kStaleness) {
    return kUrgentRoute;
  }
  // It has to arrive before the log entry that it belongs to.
  if (op == PeerOp::kLongReply && !query.partitions.empty()) {
    return make_route(StreamKind::kLog, query.partitions.front().value(), query.command.size());
  }
  // A release must not overtake the write that held the permit.
  if (op == PeerOp::kWritePermit) {
    return make_route(StreamKind::kLeaderless, 0, query.command.size());
  }
  return make_route(query.is_bulk ? StreamKind::kBulkQueries : StreamKind::kQueries,
                    static_cast<std::uint8_t>(op), query.command.size(), query.is_bulk);
}

// Many pages are asked for at once, so even short ones must wait for the link's window. They are no
// bulk data, because a replica whose page is late is left out of the backup.
Route route_of(const Answer& answer) {
  auto route = make_route(StreamKind::kAnswer, answer.id, answer.reply.size());
  route.priority = answer.is_page ? Priority::kLong : route.priority;
  return route;
}

}  // namespace kvorum::wire
