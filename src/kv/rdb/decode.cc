#include "kv/rdb/decode.h"

#include <algorithm>
#include <utility>

#include "base/work_containers.h"
#include "kv/commands/call.h"
#include "kv/storage/stream.h"

namespace kvorum::kv {
namespace {

StreamId from_rdb(rdb::EntryId id) { return {id.ms, id.seq}; }

void add_rdb_group(StreamEditor& stream, const rdb::Group& from) {
  ConsumerGroup group{from.name, 0, from_rdb(from.last_delivered), from.entries_read};
  stream.save(group);
  for (const auto& owner : from.consumers) {
    Consumer consumer{owner.name, 0, owner.seen_ms, owner.active_ms};
    stream.save(group, consumer);
    for (const auto& pending : owner.pending) {
      work::charge(work::kKeyChangeNs);
      stream.put_pending(
          group, {from_rdb(pending.id), consumer.number, pending.delivered_ms, pending.deliveries});
    }
  }
}

std::optional<RestoredValue> decode_rdb_stream(Table& table, const rdb::EncodedValue& value,
                                               const rdb::StreamState& state) {
  auto large = table.make_large(Elements(Type::kStream, {}));
  StreamEditor stream(large);
  const auto append = [&stream](rdb::EntryId id, std::span<const ByteView> fields) {
    work::charge(work::kLookupNs);
    stream.append({from_rdb(id), pack_fields(fields)});
  };
  if (!rdb::read_value(value, {}, {.on_entry = append})) {
    return std::nullopt;
  }
  stream.set_history(from_rdb(state.last_id), from_rdb(state.max_deleted_id), state.entries_added);
  for (const auto& group : state.groups) {
    add_rdb_group(stream, group);
  }
  return large;
}

bool has_duplicates(const Elements& elements) {
  work::Set<ByteView> names;
  for (const auto& element : elements) {
    if (!names.insert(element.name).second) {
      return true;
    }
  }
  return false;
}

std::optional<RestoredValue> decode_rdb_collection(Type type, const rdb::EncodedValue& value) {
  Packed packed(type);
  const auto append = [&packed](const rdb::Item& item) {
    packed.append(Element{item.name, item.value, item.score});
  };
  if (!rdb::read_value(value, {}, {.on_item = append}) || packed.size() == 0 ||
      (type != Type::kList && has_duplicates(packed.elements()))) {
    return std::nullopt;
  }
  if (type != Type::kZset) {
    return packed;
  }
  std::vector<Scored> members;
  members.reserve(packed.size());
  for (const auto& element : packed.elements()) {
    members.emplace_back(element.score, element.name);
  }
  return sorted(packed.elements(), std::move(members));
}

// Leaves out the fields that have expired.
std::optional<RestoredValue> decode_rdb_hash_with_ttls(Table& table, const rdb::EncodedValue& value,
                                                       WallMs now) {
  Packed packed(Type::kHash);
  std::vector<std::int64_t> deadlines;
  const auto append = [&](const rdb::Item& item) {
    if (item.deadline_ms == 0 || item.deadline_ms > now.value()) {
      packed.append(item.name, item.value);
      work::push_back(deadlines, std::min(item.deadline_ms, kMaxFieldDeadlineMs));
    }
  };
  if (!rdb::read_value(value, {}, {.on_item = append}) || has_duplicates(packed.elements())) {
    return std::nullopt;
  }
  if (packed.size() == 0) {
    return packed;
  }
  auto hash = table.make_large(packed.elements());
  auto deadline = deadlines.begin();
  for (const auto& field : packed.elements()) {
    if (const auto ms = *deadline++; ms != 0) {
      FieldTtls::set(hash, field.name, WallMs(ms));
    }
  }
  return hash;
}

}  // namespace

std::optional<RestoredValue> decode_rdb_value(Table& table, const rdb::EncodedValue& value,
                                              const rdb::ValueInfo& info, WallMs now) {
  switch (info.kind) {
    case rdb::Kind::kStream:
      return decode_rdb_stream(table, value, info.stream);
    case rdb::Kind::kList:
      return decode_rdb_collection(Type::kList, value);
    case rdb::Kind::kSet:
      return decode_rdb_collection(Type::kSet, value);
    case rdb::Kind::kZset:
      return decode_rdb_collection(Type::kZset, value);
    case rdb::Kind::kHash:
      return info.has_field_ttls ? decode_rdb_hash_with_ttls(table, value, now)
                                 : decode_rdb_collection(Type::kHash, value);
    default:
      break;
  }
  Bytes text;
  const auto keep = [&text](const rdb::Item& item) { text = item.name; };
  if (!rdb::read_value(value, {}, {.on_item = keep})) {
    return std::nullopt;
  }
  return text;
}

}  // namespace kvorum::kv
