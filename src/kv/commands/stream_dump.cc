// A stream in DUMP and RESTORE. Numbers are varints, and each list starts with its length.
//
//   stream    [ID, fields]..., last ID, max deleted ID, entries added, [group]...
//   group     name, last delivered ID, entries read, [consumer]...
//   consumer  name, seen time, active time, [ID, delivery time, deliveries]...
#include "base/work.h"
#include "kv/commands/stream_call.h"

namespace kvorum::kv::streams {
namespace {

constexpr std::int64_t kRestoreEntryNs = 200;

void put_id(Bytes& out, StreamId id) {
  put_varint(out, id.ms);
  put_varint(out, id.seq);
}
void put_time(Bytes& out, std::int64_t ms) { put_varint(out, static_cast<std::uint64_t>(ms)); }

StreamId read_id(Reader& in) { return {in.varint(), in.varint()}; }
std::int64_t read_time(Reader& in) { return static_cast<std::int64_t>(in.varint()); }

// False as soon as an item is invalid.
template <class ReadItem>
bool read_list(Reader& in, const ReadItem& read_item) {
  for (auto left = in.varint(); left > 0; --left) {
    if (!read_item() || !in.ok()) {
      return false;
    }
  }
  return true;
}

bool read_entry(Reader& in, StreamEditor& stream) {
  const StreamEntry entry{read_id(in), in.bytes()};
  work::charge(kRestoreEntryNs);
  work::charge_bytes(entry.fields.size());
  Reader fields(entry.fields);
  const auto count = fields.varint();
  for (auto left = count; left > 0 && fields.ok(); --left) {
    fields.bytes();
  }
  if (!fields.done() || count == 0 || count % 2 != 0 || entry.id <= stream.header().last_id) {
    return false;
  }
  stream.append(entry);
  return true;
}

bool read_consumer(Reader& in, StreamEditor& stream, const ConsumerGroup& group) {
  Consumer consumer{in.bytes(), 0, read_time(in), read_time(in)};
  if (consumer.seen_ms < 0 || consumer.active_ms < -1 || stream.consumer(group, consumer.name)) {
    return false;
  }
  stream.save(group, consumer);
  return read_list(in, [&] {
    const PendingEntry pending{read_id(in), consumer.number, read_time(in), in.varint()};
    if (pending.delivered_ms < 0 || stream.find_pending(group, pending.id)) {
      return false;
    }
    stream.put_pending(group, pending);
    return true;
  });
}

bool read_group(Reader& in, StreamEditor& stream) {
  ConsumerGroup group{in.bytes(), 0, read_id(in), in.varint()};
  if (stream.group(group.name)) {
    return false;
  }
  stream.save(group);
  return read_list(in, [&] { return read_consumer(in, stream, group); });
}

bool read_history(Reader& in, StreamEditor& stream) {
  const auto last_id = read_id(in);
  const auto max_deleted_id = read_id(in);
  const auto entries_added = in.varint();
  stream.set_history(last_id, max_deleted_id, entries_added);
  return last_id >= std::max(stream.header().newest_id, max_deleted_id) &&
         entries_added >= stream.size();
}

}  // namespace

void serialize(const Stream& stream, Bytes& out) {
  put_varint(out, stream.size());
  stream.each({0, stream.size()}, [&out](const StreamEntry& entry) {
    put_id(out, entry.id);
    put_bytes(out, entry.fields);
  });
  put_id(out, stream.header().last_id);
  put_id(out, stream.header().max_deleted_id);
  put_varint(out, stream.header().entries_added);
  put_varint(out, stream.group_count());
  for (const auto& group : stream.groups()) {
    put_bytes(out, group.name);
    put_id(out, group.last_delivered);
    put_varint(out, group.entries_read);
    put_varint(out, stream.consumer_count(group));
    for (const auto& consumer : stream.consumers(group)) {
      put_bytes(out, consumer.name);
      put_time(out, consumer.seen_ms);
      put_time(out, consumer.active_ms);
      const auto owned = stream.pending(group, consumer);
      put_varint(out, owned.size());
      for (auto position = owned.first; position < owned.end; ++position) {
        const auto pending = stream.pending_at(group, position);
        put_id(out, pending.id);
        put_time(out, pending.delivered_ms);
        put_varint(out, pending.deliveries);
      }
    }
  }
}

std::optional<Large> deserialize(Table& table, ByteView payload) {
  auto large = table.make_large(Elements(Type::kStream, {}));
  StreamEditor stream(large);
  Reader in(payload);
  const bool valid = read_list(in, [&] { return read_entry(in, stream); }) &&
                     read_history(in, stream) &&
                     read_list(in, [&] { return read_group(in, stream); }) && in.done();
  return valid ? std::optional(std::move(large)) : std::nullopt;
}

}  // namespace kvorum::kv::streams
