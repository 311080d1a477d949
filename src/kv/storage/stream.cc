#include "kv/storage/stream.h"

#include <algorithm>
#include <bit>
#include <boost/container/small_vector.hpp>
#include <initializer_list>
#include <iterator>

#include "base/big_endian.h"
#include "base/short_bytes.h"
#include "kv/storage/sorted_chunks.h"

namespace kvorum::kv {
namespace {

// The first byte of a name in the second sequence. The resident kinds sort first.
enum class StreamRecord : char {
  kGroup = 'A',         // name -> number, last delivered ID, entries read
  kConsumer = 'B',      // group, name -> number, seen time, active time
  kConsumerName = 'C',  // group, consumer -> name
  // It exists if any message record does, so that looking for a group never needs a cold chunk.
  kMessageLimits = 'D',  // -> seconds, messages
  kPending = 'P',        // group, ID -> consumer, delivery time, deliveries
  kOwned = 'Q',          // group, consumer, ID -> nothing
  // From cluster version 7 on, for XADD IDMP.
  kMessage = 'R',            // producer, message -> ID
  kMessageOfProducer = 'S',  // producer, ID -> message
  kMessageByAge = 'T',       // ID, producer -> nothing
};

std::size_t significant_bytes(std::uint64_t number) {
  return static_cast<std::size_t>(71 - std::countl_zero(number)) / 8;
}

// Its length and its significant bytes, so that bytes sort as the numbers do. Returns the end.
char* write_sortable(char* to, std::uint64_t number) {
  auto length = significant_bytes(number);
  *to++ = static_cast<char>(length);
  while (length-- > 0) {
    *to++ = static_cast<char>(number >> 8 * length);
  }
  return to;
}

Bytes sortable_numbers(std::initializer_list<std::uint64_t> numbers, ByteView prefix = {}) {
  auto size = prefix.size();
  for (const auto number : numbers) {
    size += 1 + significant_bytes(number);
  }
  Bytes out(size, '\0');
  char* to = std::copy(prefix.begin(), prefix.end(), out.data());
  for (const auto number : numbers) {
    to = write_sortable(to, number);
  }
  return out;
}

std::uint64_t read_sortable(Reader& reader) { return big_endian<std::uint64_t>(reader.bytes()); }
std::int64_t read_sortable_time(Reader& reader) {
  return static_cast<std::int64_t>(read_sortable(reader));
}
StreamId read_sortable_id(Reader& reader) { return {read_sortable(reader), read_sortable(reader)}; }

Bytes entry_name(StreamId id) { return sortable_numbers({id.ms, id.seq}); }

Bytes record_name(StreamRecord kind, std::initializer_list<std::uint64_t> numbers = {}) {
  const auto prefix = static_cast<char>(kind);
  return sortable_numbers(numbers, {&prefix, 1});
}
Bytes group_record(ByteView name) {
  return std::move(record_name(StreamRecord::kGroup).append(name));
}
Bytes consumer_record(const ConsumerGroup& group, ByteView name) {
  return std::move(record_name(StreamRecord::kConsumer, {group.number}).append(name));
}
Bytes consumer_name_record(const ConsumerGroup& group, std::uint64_t consumer) {
  return record_name(StreamRecord::kConsumerName, {group.number, consumer});
}
Bytes pending_record(const ConsumerGroup& group, StreamId id) {
  return record_name(StreamRecord::kPending, {group.number, id.ms, id.seq});
}
Bytes owned_record(const ConsumerGroup& group, std::uint64_t consumer, StreamId id) {
  return record_name(StreamRecord::kOwned, {group.number, consumer, id.ms, id.seq});
}

Bytes producer_prefix(StreamRecord kind, ByteView producer) {
  return record_name(kind, {producer.size()}).append(producer);
}
Bytes message_record(MessageKey message) {
  return producer_prefix(StreamRecord::kMessage, message.producer).append(message.id);
}
Bytes producer_record(ByteView producer, StreamId id) {
  return producer_prefix(StreamRecord::kMessageOfProducer, producer) + entry_name(id);
}
Bytes message_age_record(StreamId id, ByteView producer) {
  return record_name(StreamRecord::kMessageByAge, {id.ms, id.seq}).append(producer);
}

Span records_of(const Chunks& records, StreamRecord kind, const ConsumerGroup& group) {
  const auto first = sorted_chunks::rank(records, record_name(kind, {group.number}));
  const auto end = sorted_chunks::rank(records, record_name(kind, {group.number + 1}));
  return {first, std::max(first, end)};
}

StreamEntry decode_stream_entry(const Element& element) {
  Reader name(element.name);
  return {read_sortable_id(name), element.value};
}

ConsumerGroup decode_group(ByteView name, ByteView value) {
  Reader reader(value);
  return {name, read_sortable(reader), read_sortable_id(reader), read_sortable(reader)};
}

Consumer decode_consumer(ByteView name, ByteView value) {
  Reader reader(value);
  return {name, read_sortable(reader), read_sortable_time(reader), read_sortable_time(reader)};
}

PendingEntry decode_pending(StreamId id, ByteView value) {
  Reader reader(value);
  return {id, read_sortable(reader), read_sortable_time(reader), read_sortable(reader)};
}

// Writes what put_varint() appends, and returns the end.
char* write_stream_varint(char* to, std::size_t value) {
  for (; value >= 0x80; value >>= 7) {
    *to++ = static_cast<char>(value | 0x80);
  }
  *to++ = static_cast<char>(value);
  return to;
}
std::size_t stream_varint_bytes(std::size_t value) {
  return value < 0x80 ? 1 : static_cast<std::size_t>(70 - std::countl_zero(value)) / 7;
}

std::size_t packed_fields_bytes(std::span<const ByteView> fields) {
  auto size = stream_varint_bytes(fields.size());
  for (const auto field : fields) {
    size += stream_varint_bytes(field.size()) + field.size();
  }
  work::charge_bytes(size);
  return size;
}

char* write_packed_fields(char* to, std::span<const ByteView> fields) {
  to = write_stream_varint(to, fields.size());
  for (const auto field : fields) {
    to = copy_short(field, write_stream_varint(to, field.size()));
  }
  return to;
}

}  // namespace

Bytes pack_fields(std::span<const ByteView> fields) {
  Bytes packed(packed_fields_bytes(fields), '\0');
  write_packed_fields(packed.data(), fields);
  return packed;
}

bool is_resident_stream_chunk(ByteView first_name) {
  const auto kind = Reader(first_name).fixed<StreamRecord>();
  return kind >= StreamRecord::kGroup && kind < StreamRecord::kPending;
}

std::size_t Stream::resident_bytes() const {
  const auto& records = large_->names_;
  return records.offset_of(sorted_chunks::rank(records, record_name(StreamRecord::kMessageLimits)));
}

StreamId Stream::first_id() const {
  return size() == 0 ? kMinStreamId : decode_stream_entry({large_->order_.first_name(), {}}).id;
}

std::size_t Stream::chunk_bytes(IdRange range) const {
  return large_->bytes_between(prefix_order_of(entry_name(range.first)),
                               prefix_order_of(entry_name(range.last)));
}

Span Stream::entries(IdRange range) const {
  if (range.first > header().newest_id) {
    return {size(), size()};
  }
  if (range.last >= header().newest_id) {
    return {sorted_chunks::rank(large_->order_, entry_name(range.first)), size()};
  }
  return sorted_chunks::between(large_->order_, entry_name(range.first), entry_name(range.last));
}

Span Stream::entries_after(StreamId id) const {
  return id == kMaxStreamId ? Span() : entries({id.next()});
}

std::optional<StreamEntry> Stream::find(StreamId id) const {
  const auto fields = sorted_chunks::find(large_->order_, entry_name(id));
  return fields ? std::optional(StreamEntry{id, *fields}) : std::nullopt;
}

void Stream::each(Span positions, const VisitEntry& visit) const {
  sorted_chunks::each(large_->order_, positions,
                      [&](const Element& element) { visit(decode_stream_entry(element)); });
}

void Stream::each_reversed(Span positions, const VisitEntry& visit) const {
  sorted_chunks::each_reversed(large_->order_, positions, [&](const Element& element) {
    visit(decode_stream_entry(element));
  });
}

std::size_t Stream::group_count() const {
  return sorted_chunks::rank(large_->names_, record_name(StreamRecord::kConsumer));
}

std::vector<ConsumerGroup> Stream::groups() const {
  std::vector<ConsumerGroup> all;
  sorted_chunks::each(large_->names_, {0, group_count()}, [&](const Element& record) {
    Reader name(record.name);
    name.fixed<StreamRecord>();
    all.push_back(decode_group(name.rest(), record.value));
  });
  return all;
}

std::optional<ConsumerGroup> Stream::group(ByteView name) const {
  const auto value = sorted_chunks::find(large_->names_, group_record(name));
  return value ? std::optional(decode_group(name, *value)) : std::nullopt;
}

std::size_t Stream::consumer_count(const ConsumerGroup& group) const {
  return records_of(large_->names_, StreamRecord::kConsumer, group).size();
}

std::vector<Consumer> Stream::consumers(const ConsumerGroup& group) const {
  std::vector<Consumer> all;
  const auto positions = records_of(large_->names_, StreamRecord::kConsumer, group);
  sorted_chunks::each(large_->names_, positions, [&](const Element& record) {
    Reader name(record.name);
    name.fixed<StreamRecord>();
    read_sortable(name);  // the group
    all.push_back(decode_consumer(name.rest(), record.value));
  });
  return all;
}

std::optional<Consumer> Stream::consumer(const ConsumerGroup& group, ByteView name) const {
  const auto value = sorted_chunks::find(large_->names_, consumer_record(group, name));
  return value ? std::optional(decode_consumer(name, *value)) : std::nullopt;
}

ByteView Stream::owner(const ConsumerGroup& group, const PendingEntry& pending) const {
  return sorted_chunks::find(large_->names_, consumer_name_record(group, pending.consumer))
      .value_or(ByteView());
}

Span Stream::pending(const ConsumerGroup& group, IdRange range) const {
  return sorted_chunks::between(large_->names_, pending_record(group, range.first),
                                pending_record(group, range.last));
}

Span Stream::pending(const ConsumerGroup& group, const Consumer& consumer, IdRange range) const {
  return sorted_chunks::between(large_->names_, owned_record(group, consumer.number, range.first),
                                owned_record(group, consumer.number, range.last));
}

std::size_t Stream::max_pending(const ConsumerGroup& group, const Consumer& consumer) const {
  const auto& records = large_->names_;
  if (records.sums().cold == 0) {
    return pending(group, consumer).size();
  }
  const auto first = owned_record(group, consumer.number, kMinStreamId);  // the shortest name
  const auto last = owned_record(group, consumer.number, kMaxStreamId);
  return records.bytes_between(prefix_order_of(first), prefix_order_of(last)) / first.size();
}

PendingEntry Stream::pending_at(const ConsumerGroup& group, std::size_t position) const {
  const auto record = sorted_chunks::at(large_->names_, position);
  Reader name(record.name);
  const auto kind = name.fixed<StreamRecord>();
  read_sortable(name);  // the group
  if (kind != StreamRecord::kOwned) {
    return decode_pending(read_sortable_id(name), record.value);
  }
  const PendingEntry owned = [&name] {
    const auto consumer = read_sortable(name);
    return PendingEntry{read_sortable_id(name), consumer};
  }();
  return find_pending(group, owned.id).value_or(owned);
}

std::optional<PendingEntry> Stream::find_pending(const ConsumerGroup& group, StreamId id) const {
  const auto value = sorted_chunks::find(large_->names_, pending_record(group, id));
  return value ? std::optional(decode_pending(id, *value)) : std::nullopt;
}

void Stream::each_pending(const ConsumerGroup& group,
                          const std::function<void(const PendingEntry&)>& visit) const {
  sorted_chunks::each(large_->names_, pending(group), [&](const Element& record) {
    Reader name(record.name);
    name.fixed<StreamRecord>();
    read_sortable(name);  // the group
    visit(decode_pending(read_sortable_id(name), record.value));
  });
}

IdempotencyLimits Stream::idempotency_limits() const {
  const auto value = sorted_chunks::find(large_->names_, record_name(StreamRecord::kMessageLimits));
  Reader reader(value.value_or(ByteView()));
  return value ? IdempotencyLimits{read_sortable(reader), read_sortable(reader)}
               : IdempotencyLimits();
}

bool Stream::has_messages() const {
  const auto& records = large_->names_;
  return sorted_chunks::rank(records, record_name(StreamRecord::kMessage)) < records.size();
}

std::optional<StreamId> Stream::find_message(MessageKey message) const {
  const auto value = sorted_chunks::find(large_->names_, message_record(message));
  return value ? std::optional(decode_stream_entry({*value, {}}).id) : std::nullopt;
}

void StreamEditor::append(const StreamEntry& entry) {
  entries_.push_back(PackedElement(kSortedMapChunk, {entry_name(entry.id), entry.fields}).bytes());
  header_.last_id = header_.newest_id = entry.id;
  ++header_.entries_added;
}

// Builds the element in one buffer, which is on the stack unless the entry is long.
void StreamEditor::append(StreamId id, std::span<const ByteView> fields) {
  constexpr std::size_t kStackBytes = 512;
  const auto name_size = 2 + significant_bytes(id.ms) + significant_bytes(id.seq);
  const auto size = packed_fields_bytes(fields);
  boost::container::small_vector<char, kStackBytes> element(
      1 + name_size + stream_varint_bytes(size) + size, boost::container::default_init);
  work::charge_element(element.size());
  auto* to = write_stream_varint(element.data(), name_size);
  to = write_sortable(write_sortable(to, id.ms), id.seq);
  write_packed_fields(write_stream_varint(to, size), fields);
  entries_.push_back({element.data(), element.size()});
  header_.last_id = header_.newest_id = id;
  ++header_.entries_added;
}

void StreamEditor::erase(StreamId id) {
  sorted_chunks::erase(entries_, entry_name(id));
  header_.max_deleted_id = std::max(header_.max_deleted_id, id);
  if (id == header_.newest_id) {
    update_newest_id();
  }
}

void StreamEditor::trim_at(std::size_t position) {
  sorted_chunks::erase(entries_, Span{position, position + 1});
  if (position == size()) {
    update_newest_id();
  }
}

void StreamEditor::update_newest_id() {
  header_.newest_id =
      size() == 0 ? kMinStreamId : decode_stream_entry(sorted_chunks::at(entries_, size() - 1)).id;
}

void StreamEditor::erase_oldest(std::size_t count) {
  entries_.erase(0, count);
  if (size() == 0) {
    header_.newest_id = kMinStreamId;
  }
}

void StreamEditor::set_history(StreamId last_id, StreamId max_deleted_id,
                               std::uint64_t entries_added) {
  header_.last_id = last_id;
  header_.max_deleted_id = max_deleted_id;
  header_.entries_added = entries_added;
}

void StreamEditor::save(ConsumerGroup& group) {
  if (group.number == 0) {
    group.number = ++header_.last_number;
  }
  const auto last = group.last_delivered;
  sorted_chunks::put(groups_, group_record(group.name),
                     sortable_numbers({group.number, last.ms, last.seq, group.entries_read}));
}

void StreamEditor::save(const ConsumerGroup& group, Consumer& consumer) {
  if (consumer.number == 0) {
    consumer.number = ++header_.last_number;
    sorted_chunks::put(groups_, consumer_name_record(group, consumer.number), consumer.name);
  }
  sorted_chunks::put(
      groups_, consumer_record(group, consumer.name),
      sortable_numbers({consumer.number, static_cast<std::uint64_t>(consumer.seen_ms),
                        static_cast<std::uint64_t>(consumer.active_ms)}));
}

void StreamEditor::erase(const ConsumerGroup& group) {
  for (const auto kind : {StreamRecord::kOwned, StreamRecord::kPending, StreamRecord::kConsumerName,
                          StreamRecord::kConsumer}) {
    sorted_chunks::erase(groups_, records_of(groups_, kind, group));
  }
  sorted_chunks::erase(groups_, group_record(group.name));
}

std::size_t StreamEditor::erase(const ConsumerGroup& group, const Consumer& consumer) {
  const auto owned = pending(group, consumer);
  auto position = owned.first;
  for (auto left = owned.size(); left > 0; --left) {
    // Each erased record precedes the owned ones, which therefore move down by one.
    if (!sorted_chunks::erase(groups_, pending_record(group, pending_at(group, position).id))) {
      ++position;
    }
  }
  sorted_chunks::erase(groups_, pending(group, consumer));
  sorted_chunks::erase(groups_, consumer_name_record(group, consumer.number));
  sorted_chunks::erase(groups_, consumer_record(group, consumer.name));
  return owned.size();
}

void StreamEditor::put_pending(const ConsumerGroup& group, const PendingEntry& pending) {
  const auto value = sortable_numbers(
      {pending.consumer, static_cast<std::uint64_t>(pending.delivered_ms), pending.deliveries});
  if (const auto previous = sorted_chunks::put(groups_, pending_record(group, pending.id), value)) {
    const auto previous_owner = decode_pending(pending.id, *previous).consumer;
    if (previous_owner == pending.consumer) {
      return;
    }
    sorted_chunks::erase(groups_, owned_record(group, previous_owner, pending.id));
  }
  sorted_chunks::put(groups_, owned_record(group, pending.consumer, pending.id), {});
}

void StreamEditor::put_pending(const ConsumerGroup& group, std::span<const StreamId> ids,
                               const Consumer& consumer, std::int64_t now_ms) {
  // In a trial, cold entries have the minimum ID. Others are pending only after XGROUP SETID.
  std::vector<StreamId> known;
  std::remove_copy(ids.begin(), ids.end(), std::back_inserter(known), kMinStreamId);
  if (known.empty()) {
    return;
  }
  if (pending(group, {known.front(), known.back()}).size() > 0) {
    for (const auto id : known) {
      put_pending(group, {id, consumer.number, now_ms});
    }
    return;
  }
  const auto value = sortable_numbers({consumer.number, static_cast<std::uint64_t>(now_ms), 1});
  Bytes records;
  Bytes owned;
  for (const auto id : known) {
    put_element(records, kSortedMapChunk, {pending_record(group, id), value});
    put_element(owned, kSortedMapChunk, {owned_record(group, consumer.number, id), {}});
  }
  sorted_chunks::insert(groups_, records);
  sorted_chunks::insert(groups_, owned);
}

bool StreamEditor::erase_pending(const ConsumerGroup& group, StreamId id) {
  const auto previous = sorted_chunks::erase(groups_, pending_record(group, id));
  if (previous) {
    sorted_chunks::erase(groups_, owned_record(group, decode_pending(id, *previous).consumer, id));
  }
  return previous.has_value();
}

void StreamEditor::put_message(MessageKey message, StreamId id, std::uint64_t limit) {
  const auto producer = message.producer;
  if (!sorted_chunks::find(groups_, record_name(StreamRecord::kMessageLimits))) {
    reset_messages({});
  }
  if (const auto earlier = find_message(message)) {
    forget_message(producer, *earlier);
  }
  forget_message(producer, id);
  sorted_chunks::put(groups_, message_record(message), entry_name(id));
  sorted_chunks::put(groups_, producer_record(producer, id), message.id);
  sorted_chunks::put(groups_, message_age_record(id, producer), {});
  const auto all = sorted_chunks::between(groups_, producer_record(producer, kMinStreamId),
                                          producer_record(producer, kMaxStreamId));
  if (all.size() > limit) {
    Reader name(sorted_chunks::at(groups_, all.first).name);
    name.fixed<StreamRecord>();
    name.take(read_sortable(name));  // the producer
    forget_message(producer, read_sortable_id(name));
  }
}

void StreamEditor::forget_messages_before(StreamId id) {
  constexpr int kMessagesPerCall = 8;
  for (int i = 0; i < kMessagesPerCall; ++i) {
    const auto first = sorted_chunks::rank(groups_, record_name(StreamRecord::kMessageByAge));
    if (first >= sorted_chunks::rank(groups_, message_age_record(id, {}))) {
      return;
    }
    const Bytes record(sorted_chunks::at(groups_, first).name);
    Reader name(record);
    name.fixed<StreamRecord>();
    const auto oldest = read_sortable_id(name);
    forget_message(name.rest(), oldest);
  }
}

void StreamEditor::reset_messages(const IdempotencyLimits& limits) {
  const auto first = sorted_chunks::rank(groups_, record_name(StreamRecord::kMessage));
  sorted_chunks::erase(groups_, Span{first, groups_.size()});
  sorted_chunks::put(groups_, record_name(StreamRecord::kMessageLimits),
                     sortable_numbers({limits.seconds, limits.messages}));
}

void StreamEditor::forget_message(ByteView producer, StreamId id) {
  if (const auto message = sorted_chunks::erase(groups_, producer_record(producer, id))) {
    sorted_chunks::erase(groups_, message_record({producer, *message}));
    sorted_chunks::erase(groups_, message_age_record(id, producer));
  }
}

}  // namespace kvorum::kv
