#include "node/ordered/integrity_message.h"

#include "model/command.h"
#include "model/peer_command.h"

namespace kvorum::node {

Query to_query(const IntegrityMessage& message, NodeId self, PartitionId partition) {
  Bytes header;
  put_fixed(header, message.type);
  put_varint(header, message.index.value());
  put_fixed(header, message.digest);
  put_varint(header, message.chosen ? 1 : 0);
  put_varint(header, message.transfer);
  put_varint(header, message.chunk);
  put_varint(header, message.last ? 1 : 0);
  const PeerCommand command{.op = PeerOp::kIntegrity, .args = {header, message.data}};
  const bool is_bulk = message.type == IntegrityMessage::Type::kChunk;
  return {self, message.peer, 0, KeyspaceId(), {partition}, command.encode(), is_bulk};
}

std::optional<IntegrityMessage> integrity_message(const Query& query) {
  const auto command = PeerCommand::decode(PeerOp::kIntegrity, query.command);
  if (query.partitions.size() != 1 || !command || command->args.size() != 2) {
    return std::nullopt;
  }
  Reader header(command->args[0]);
  IntegrityMessage message;
  message.peer = query.from;
  message.type = header.fixed<IntegrityMessage::Type>();
  message.index = Index(header.varint());
  message.digest = header.fixed<std::uint64_t>();
  message.chosen = header.varint() != 0;
  message.transfer = header.varint();
  message.chunk = header.varint();
  message.last = header.varint() != 0;
  message.data = command->args[1];
  if (!header.done() || message.type > IntegrityMessage::Type::kChunk) {
    return std::nullopt;
  }
  return message;
}

}  // namespace kvorum::node
