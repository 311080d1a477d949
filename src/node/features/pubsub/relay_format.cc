#include "node/features/pubsub/relay_format.h"

namespace kvorum::node {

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

}  // namespace kvorum::node
