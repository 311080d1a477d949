#include "node/transitions/message.h"

#include <utility>

#include "base/codec.h"
#include "model/command.h"
#include "model/members.h"
#include "model/peer_command.h"

namespace kvorum::node {

Bytes TransitionMessage::encode() const {
  Bytes out;
  put_fixed(out, PeerOp::kTransition);
  put_fixed(out, step);
  put_varint(out, is_done ? 1 : 0);
  put_varint(out, keyspace.value());
  put_fixed(out, attempt);
  put_varint(out, table);
  put_bytes(out, join_nodes(nodes));
  return out;
}

std::optional<TransitionMessage> TransitionMessage::decode(ByteView bytes) {
  Reader reader(bytes);
  const auto op = reader.fixed<PeerOp>();
  TransitionMessage message;
  message.step = reader.fixed<TransitionStep>();
  message.is_done = reader.varint() != 0;
  message.keyspace = PartitionId(static_cast<PartitionId::rep>(reader.varint()));
  message.attempt = reader.fixed<std::uint64_t>();
  message.table = reader.varint();
  auto listed = split_nodes(reader.bytes());
  if (op != PeerOp::kTransition || message.step > TransitionStep::kReconcile ||
      message.attempt == 0 || !listed || !reader.done()) {
    return std::nullopt;
  }
  message.nodes = std::move(*listed);
  return message;
}

}  // namespace kvorum::node
