// A stream is a Large whose two sequences are ordered maps (kv/storage/sorted_chunks.h): one holds
// the entries, the other the consumer groups. docs/internals/store.md has the format.
//
// The header, groups and consumers are always in memory. Entries and pending entries can be cold.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "kv/storage/large.h"
#include "kv/storage/stream_header.h"

namespace kvorum::kv {

struct StreamEntry {
  StreamId id;
  ByteView fields;  // see pack_fields()
};
// The number of fields and values, then each with its length.
Bytes pack_fields(std::span<const ByteView> fields);

struct ConsumerGroup {
  static constexpr std::uint64_t kUnknown = UINT64_MAX;

  ByteView name;
  std::uint64_t number = 0;
  StreamId last_delivered = {};
  std::uint64_t entries_read = kUnknown;
};

struct Consumer {
  ByteView name;
  std::uint64_t number = 0;
  std::int64_t seen_ms = 0;
  std::int64_t active_ms = -1;  // -1: it has never received an entry
};

struct PendingEntry {
  static constexpr std::uint64_t kReleased = 0;  // by XNACK: no consumer has it

  StreamId id;
  std::uint64_t consumer = kReleased;  // its number
  std::int64_t delivered_ms = 0;
  std::uint64_t deliveries = 1;
};

// How a producer names a message in XADD IDMP.
struct MessageKey {
  ByteView producer;
  ByteView id;
};

// How long messages are remembered, and how many of each producer.
struct IdempotencyLimits {
  std::uint64_t seconds = 100;
  std::uint64_t messages = 100;

  bool operator==(const IdempotencyLimits&) const = default;
};

// Both ends are included.
struct IdRange {
  StreamId first = kMinStreamId;
  StreamId last = kMaxStreamId;
};

// Whether a chunk that starts with this name holds groups or consumers.
bool is_resident_stream_chunk(ByteView first_name);

// Reads a stream. Views and positions are valid until the next change, except that a name that was
// passed in is returned as it is.
class Stream {
 public:
  using VisitEntry = std::function<void(const StreamEntry&)>;

  explicit Stream(const Large& large) : large_(&large) {}

  const StreamHeader& header() const { return large_->stream_; }
  std::size_t size() const { return large_->size(); }
  std::size_t entry_bytes() const { return large_->value_bytes(); }
  std::size_t entry_bytes(Span positions) const {
    return large_->offset_of(positions.end) - large_->offset_of(positions.first);
  }
  std::size_t group_bytes() const { return large_->names_.sums().bytes; }
  std::size_t resident_bytes() const;  // of groups and consumers, without their pending entries
  StreamId first_id() const;           // 0-0 if there are no entries; needs no cold data

  Span entries(IdRange range) const;
  Span entries_after(StreamId id) const;
  // Of the chunks that may have entries in the range. Needs no cold data.
  std::size_t chunk_bytes(IdRange range) const;
  std::optional<StreamEntry> find(StreamId id) const;
  void each(Span positions, const VisitEntry& visit) const;
  void each_reversed(Span positions, const VisitEntry& visit) const;

  // Lists are sorted by name.
  std::size_t group_count() const;
  std::vector<ConsumerGroup> groups() const;
  std::optional<ConsumerGroup> group(ByteView name) const;
  std::size_t consumer_count(const ConsumerGroup& group) const;
  std::vector<Consumer> consumers(const ConsumerGroup& group) const;
  std::optional<Consumer> consumer(const ConsumerGroup& group, ByteView name) const;
  ByteView owner(const ConsumerGroup& group, const PendingEntry& pending) const;

  // Positions for pending_at(), in the order of IDs.
  Span pending(const ConsumerGroup& group, IdRange range = {}) const;
  Span pending(const ConsumerGroup& group, const Consumer& consumer, IdRange range = {}) const;
  // An upper limit of the consumer's pending entries, which is exact unless records are cold. Needs
  // no cold data.
  std::size_t max_pending(const ConsumerGroup& group, const Consumer& consumer) const;
  PendingEntry pending_at(const ConsumerGroup& group, std::size_t position) const;
  std::optional<PendingEntry> find_pending(const ConsumerGroup& group, StreamId id) const;
  void each_pending(const ConsumerGroup& group,
                    const std::function<void(const PendingEntry&)>& visit) const;

  IdempotencyLimits idempotency_limits() const;
  bool has_messages() const;
  // The entry that was added for the message. It may have been deleted since.
  std::optional<StreamId> find_message(MessageKey message) const;

 private:
  const Large* large_;
};

class StreamEditor : public Stream {
 public:
  explicit StreamEditor(Large& large)
      : Stream(large), header_(large.stream_), entries_(large.order_), groups_(large.names_) {}

  void append(const StreamEntry& entry);                       // its ID is above the last one
  void append(StreamId id, std::span<const ByteView> fields);  // packs them, too
  void erase(StreamId id);                                     // the entry exists
  void erase_oldest(std::size_t count);
  void trim_at(std::size_t position);  // unlike erase(), it leaves max_deleted_id as it is
  void set_history(StreamId last_id, StreamId max_deleted_id, std::uint64_t entries_added);

  // Both add a group or consumer whose number is 0, and assign its number.
  void save(ConsumerGroup& group);
  void save(const ConsumerGroup& group, Consumer& consumer);
  void erase(const ConsumerGroup& group);
  // Returns how many pending entries it had.
  std::size_t erase(const ConsumerGroup& group, const Consumer& consumer);

  // Takes the entry away from its previous owner, if it has one.
  void put_pending(const ConsumerGroup& group, const PendingEntry& pending);
  // The same for a first delivery of these entries, whose IDs ascend.
  void put_pending(const ConsumerGroup& group, std::span<const StreamId> ids,
                   const Consumer& consumer, std::int64_t now_ms);
  bool erase_pending(const ConsumerGroup& group, StreamId id);

  // If the producer then has more than `limit` messages, its oldest is forgotten.
  void put_message(MessageKey message, StreamId id, std::uint64_t limit);
  // Forgets a few of the messages whose entries are below the ID: more than one call adds.
  void forget_messages_before(StreamId id);
  // Forgets all messages, and sets the limits.
  void reset_messages(const IdempotencyLimits& limits);

 private:
  void forget_message(ByteView producer, StreamId id);
  void update_newest_id();

  StreamHeader& header_;
  Chunks& entries_;
  Chunks& groups_;
};

}  // namespace kvorum::kv
