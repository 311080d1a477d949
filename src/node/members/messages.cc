#include "node/members/messages.h"

#include "base/codec.h"
#include "model/command.h"
#include "model/members.h"
#include "model/peer_command.h"
#include "node/commands/arguments.h"

namespace kvorum::node {

Bytes encode_report(const MemberReport& report) {
  Bytes out;
  put_varint(out, report.caught_up ? 1 : 0);
  put_bytes(out, join_nodes(report.links));
  for (const auto& [partition, move] : report.moves) {
    put_varint(out, partition.value());
    put_varint(out, move.placement);
    put_varint(out, move.copied);
  }
  return out;
}

std::optional<MemberReport> decode_report(ByteView bytes) {
  Reader reader(bytes);
  MemberReport report;
  report.caught_up = reader.varint() != 0;
  const auto links = split_nodes(reader.bytes());
  report.links = links.value_or(report.links);
  while (!reader.rest().empty()) {
    auto& move = report.moves[PartitionId(static_cast<PartitionId::rep>(reader.varint()))];
    move = {reader.varint(), reader.varint()};
  }
  return links && reader.done() ? std::optional(std::move(report)) : std::nullopt;
}

Query MembersMessage::to_query(NodeId from, NodeId to) const {
  const PeerCommand command{PeerOp::kMembers,
                            static_cast<std::int64_t>(type),
                            static_cast<std::int64_t>(recovery.value()),
                            {body}};
  return {from, to, 0, KeyspaceId(), {}, command.encode()};
}

std::optional<MembersMessage> MembersMessage::of(const Query& query) {
  const auto command = PeerCommand::decode(PeerOp::kMembers, query.command);
  if (!command || command->args.size() != 1) {
    return std::nullopt;
  }
  return MembersMessage{static_cast<Type>(command->number),
                        Formation(static_cast<std::uint64_t>(command->number2)), command->args[0]};
}

}  // namespace kvorum::node
