#include "kv/rdb/encode.h"

#include "base/work_containers.h"
#include "kv/storage/field_ttls.h"
#include "kv/storage/stream.h"
#include "rdb/stream_writer.h"
#include "rdb/writer.h"

namespace kvorum::kv {
namespace {

rdb::EntryId rdb_id(StreamId id) { return {id.ms, id.seq}; }

rdb::Group rdb_group(const Stream& stream, const ConsumerGroup& group) {
  rdb::Group out{Bytes(group.name), rdb_id(group.last_delivered), group.entries_read};
  for (const auto& consumer : stream.consumers(group)) {
    out.consumers.push_back({Bytes(consumer.name), consumer.seen_ms, consumer.active_ms});
    const auto owned = stream.pending(group, consumer);
    for (auto position = owned.first; position < owned.end; ++position) {
      const auto pending = stream.pending_at(group, position);
      work::push_back(out.consumers.back().pending,
                      {rdb_id(pending.id), pending.delivered_ms, pending.deliveries});
    }
  }
  return out;
}

void put_rdb_stream(Bytes& out, const Stream& stream) {
  rdb::StreamWriter writer(out, rdb::plain_encoding(rdb::Kind::kStream));
  std::vector<ByteView> strings;
  stream.each({0, stream.size()}, [&](const StreamEntry& entry) {
    strings.clear();
    Reader fields(entry.fields);
    for (auto left = fields.varint(); left > 0 && fields.ok(); --left) {
      strings.push_back(fields.bytes());
    }
    writer.add(rdb_id(entry.id), strings);
  });
  const auto& header = stream.header();
  rdb::StreamState state{rdb_id(header.last_id), rdb_id(header.max_deleted_id),
                         header.entries_added};
  for (const auto& group : stream.groups()) {
    state.groups.push_back(rdb_group(stream, group));
  }
  writer.finish(state);
}

void put_rdb_pages(Bytes& out, const Elements& pages) {
  std::size_t size = 0;
  for (const auto& page : pages) {
    size += page.name.size();
  }
  rdb::put_length(out, size);
  for (const auto& page : pages) {
    out += page.name;
  }
}

void put_rdb_hash_with_ttls(Bytes& out, const Elements& fields) {
  const FieldTtls ttls(fields.large());
  const auto earliest = ttls.earliest().value();
  put_fixed(out, earliest);
  rdb::put_length(out, fields.size());
  for (const auto& field : fields) {
    const auto deadline = ttls.of(field.name);
    rdb::put_length(out, deadline ? deadline->value() - earliest + 1 : 0);
    rdb::put_item(out, rdb::Kind::kHash, {field.name, field.value});
  }
}

}  // namespace

rdb::Encoding rdb_encoding(Type type, const Large* large) {
  return FieldTtls(large).empty() ? rdb::plain_encoding(rdb_kind(type))
                                  : rdb::Encoding::kHashWithTtls;
}

rdb::Kind rdb_kind(Type type) {
  switch (type) {
    case Type::kHash:
      return rdb::Kind::kHash;
    case Type::kSet:
      return rdb::Kind::kSet;
    case Type::kList:
      return rdb::Kind::kList;
    case Type::kZset:
      return rdb::Kind::kZset;
    case Type::kStream:
      return rdb::Kind::kStream;
    case Type::kString:
      break;
  }
  return rdb::Kind::kString;
}

void put_rdb_value(Bytes& out, rdb::Kind kind, const Elements& elements) {
  if (const auto* large = elements.large()) {
    out.reserve(out.size() + large->value_bytes() + large->value_bytes() / 8);
  }
  if (kind == rdb::Kind::kStream) {
    return put_rdb_stream(out, Stream(*elements.large()));
  }
  if (kind == rdb::Kind::kString) {
    return put_rdb_pages(out, elements);
  }
  if (!FieldTtls(elements.large()).empty()) {
    return put_rdb_hash_with_ttls(out, elements);
  }
  rdb::put_length(out, elements.size());
  for (const auto& element : elements) {
    rdb::put_item(out, kind, {element.name, element.value, element.score});
  }
}

}  // namespace kvorum::kv
