// The stream type.
#include "kv/storage/stream.h"

#include <span>
#include <vector>

#include "base/work_containers.h"
#include "kv/types/common.h"
#include "kv/types/stream_view.h"
#include "rdb/stream_writer.h"
#include "rdb/writer.h"

namespace kvorum::kv {
namespace {

ByteView stream_object_encoding(const Table&, const Row&) { return "stream"; }

NominalBytes stream_nominal_bytes(const Large& value) {
  return {.elements = value.value_bytes(), .metadata = Stream(value).group_bytes()};
}

void reply_whole_stream(const Table& table, const Row& row, ReplyWriter& writer, ScoreFormatter) {
  const auto entries = table.elements(row);
  streams::reply_entries(writer, Stream(*entries.large()), Span{0, entries.size()});
}

rdb::EntryId rdb_id(StreamId id) { return {id.ms, id.seq}; }

// In this version of the format every pending entry has an owner. The consumer with the empty name
// gets those that XNACK has released; they are still idle enough for anyone to claim.
void add_released(const Stream& stream, const ConsumerGroup& group, ClockOffset offset,
                  rdb::Group& out) {
  const auto released = stream.pending(group, Consumer{{}, PendingEntry::kReleased});
  if (released.size() > 0 && (out.consumers.empty() || !out.consumers.front().name.empty())) {
    out.consumers.insert(out.consumers.begin(), {Bytes(), 0, -1});
  }
  for (auto position = released.first; position < released.end; ++position) {
    const auto pending = stream.pending_at(group, position);
    work::push_back(
        out.consumers.front().pending,
        {rdb_id(pending.id), offset.to_system_if_set(pending.delivered_ms), pending.deliveries});
  }
}

rdb::Group rdb_group(const Stream& stream, const ConsumerGroup& group, ClockOffset offset) {
  rdb::Group out{Bytes(group.name), rdb_id(group.last_delivered), group.entries_read};
  for (const auto& consumer : stream.consumers(group)) {
    out.consumers.push_back({Bytes(consumer.name), offset.to_system_if_set(consumer.seen_ms),
                             offset.to_system_if_set(consumer.active_ms)});
    const auto owned = stream.pending(group, consumer);
    for (auto position = owned.first; position < owned.end; ++position) {
      const auto pending = stream.pending_at(group, position);
      work::push_back(
          out.consumers.back().pending,
          {rdb_id(pending.id), offset.to_system_if_set(pending.delivered_ms), pending.deliveries});
    }
  }
  add_released(stream, group, offset, out);
  return out;
}

void write_rdb_stream(Bytes& out, const Elements& value, ClockOffset offset) {
  reserve_rdb_output(out, value);
  const Stream stream(*value.large());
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
    state.groups.push_back(rdb_group(stream, group, offset));
  }
  writer.finish(state);
}

StreamId from_rdb(rdb::EntryId id) { return {id.ms, id.seq}; }

void add_rdb_group(StreamEditor& stream, const rdb::Group& from, const RdbInput& input,
                   ClockOffset offset) {
  ConsumerGroup group{from.name, 0, from_rdb(from.last_delivered), from.entries_read};
  if (input.estimates_entries_read && input.value.encoding == rdb::Encoding::kStream) {
    group.entries_read = streams::entries_up_to(stream, group.last_delivered);
  }
  stream.save(group);
  for (const auto& owner : from.consumers) {
    Consumer consumer{owner.name, 0, offset.to_log_if_set(owner.seen_ms),
                      offset.to_log_if_set(owner.active_ms)};
    stream.save(group, consumer);
    for (const auto& pending : owner.pending) {
      work::charge(work::kKeyChangeNs);
      stream.put_pending(group, {from_rdb(pending.id), consumer.number,
                                 offset.to_log_if_set(pending.delivered_ms), pending.deliveries});
    }
  }
}

std::optional<RestoredValue> read_rdb_stream(Table& table, const RdbInput& input) {
  const auto& state = input.info.stream;
  auto large = table.make_large(Elements(Type::kStream, {}));
  StreamEditor stream(large);
  const auto append = [&stream](rdb::EntryId id, std::span<const ByteView> fields) {
    work::charge(work::kLookupNs);
    stream.append({from_rdb(id), pack_fields(fields)});
  };
  if (!rdb::read_value(input.value, {}, {.on_entry = append})) {
    return std::nullopt;
  }
  stream.set_history(from_rdb(state.last_id), from_rdb(state.max_deleted_id), state.entries_added);
  for (const auto& group : state.groups) {
    add_rdb_group(stream, group, input, table.clock_offset());
  }
  return large;
}

}  // namespace

constexpr TypeDescriptor kStreamType{
    .name = "stream",
    .object_encoding = stream_object_encoding,
    .nominal_bytes = stream_nominal_bytes,
    .reply = reply_whole_stream,
    .is_sortable = false,
    .rdb_kind = rdb::Kind::kStream,
    .rdb_encoding = plain_rdb_encoding,
    .write_rdb = write_rdb_stream,
    .read_rdb = read_rdb_stream,
};

}  // namespace kvorum::kv
