#include "node/pubsub/relay_format.h"

#include "model/command.h"
#include "model/peer_command.h"

namespace kvorum::node {
namespace {

constexpr std::uint64_t RelayFrame::*kRelayHeader[] = {
    &RelayFrame::process,       &RelayFrame::first, &RelayFrame::losses,
    &RelayFrame::acked_process, &RelayFrame::acked, &RelayFrame::seq};

}  // namespace

Bytes encode(const RelayFrame& frame) {
  Bytes out;
  put_fixed(out, PeerOp::kRelay);
  for (const auto field : kRelayHeader) {
    put_varint(out, frame.*field);
  }
  out.append(frame.records);
  return out;
}

std::optional<RelayFrame> decode_relay_frame(ByteView command) {
  Reader reader(command);
  if (reader.fixed<PeerOp>() != PeerOp::kRelay) {
    return std::nullopt;
  }
  RelayFrame frame;
  for (const auto field : kRelayHeader) {
    frame.*field = reader.varint();
  }
  frame.records = reader.rest();
  return reader.ok() ? std::optional(frame) : std::nullopt;
}

void encode(const RelayRecord& record, Bytes& out) {
  put_varint(out, static_cast<std::uint8_t>(record.type));
  put_varint(out, index_of(record.kind));
  put_bytes(out, record.name);
  put_bytes(out, record.payload);
  put_varint(out, record.number);
  put_varint(out, record.partition);
  if (record.type >= RelayRecord::Type::kTermBegin) {
    put_varint(out, record.term);
  }
}

bool decode(Reader& reader, RelayRecord& record) {
  record.type = reader.fixed<RelayRecord::Type>();
  record.kind = reader.fixed<TopicKind>();
  record.name = reader.bytes();
  record.payload = reader.bytes();
  record.number = reader.varint();
  record.partition = static_cast<std::uint32_t>(reader.varint());
  record.term = record.type >= RelayRecord::Type::kTermBegin ? reader.varint() : 0;
  return reader.ok() && record.type <= RelayRecord::Type::kChanges &&
         record.kind <= TopicKind::kShard;
}

Bytes encode(const ChangedRange& range) {
  Bytes out;
  put_varint(out, range.after.value());
  put_varint(out, range.through.value());
  put_varint(out, range.is_heartbeat ? 1 : 0);
  put_varint(out, range.flushed_at.value());
  for (const auto& change : range.changes) {
    put_bytes(out, change.key);
    put_varint(out, change.version.packed);
    put_varint(out, change.is_exact ? 1 : 0);
  }
  return out;
}

std::optional<ChangedRange> decode_changed_range(ByteView bytes) {
  Reader reader(bytes);
  ChangedRange range{Index(reader.varint()), Index(reader.varint()), reader.varint() != 0,
                     Index(reader.varint())};
  while (reader.ok() && !reader.done()) {
    range.changes.push_back(
        {Bytes(reader.bytes()), Version{reader.varint()}, reader.varint() != 0});
  }
  return reader.ok() ? std::optional(std::move(range)) : std::nullopt;
}

}  // namespace kvorum::node
