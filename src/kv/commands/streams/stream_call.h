// What the stream commands share. Their behavior and error texts are those of Redis 7.2.
#pragma once

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "kv/base/reply_meter.h"
#include "kv/commands/call.h"
#include "kv/commands/memory_limit.h"
#include "kv/commands/streams/stream_wait.h"
#include "kv/legacy/rules.h"
#include "kv/storage/stream.h"
#include "kv/types/stream_view.h"

namespace kvorum::kv::streams {

// If the result is an error, replies with it and returns true.
template <class Value>
bool refused(const CallStep& step, const Result<Value>& result) {
  if (!result) {
    step.reply.error(result.error());
  }
  return !result;
}

Result<StreamId> parse_id(ByteView text, std::uint64_t default_seq = 0);
// Also accepts "-" and "+".
Result<StreamId> parse_bound(ByteView text, std::uint64_t default_seq = 0);
// Also accepts "(" before an ID to exclude it.
Result<IdRange> parse_range(ByteView first, ByteView last);
Result<std::vector<StreamId>> parse_ids(const CallStep& step, Span arguments);
// A negative count is 0.
Result<std::size_t> parse_count(ByteView text);

// Empty if the key does not exist.
Result<std::optional<Stream>> find_stream(const CallStep& step, ByteView key);
Result<Stream> existing_stream(const CallStep& step, ByteView key);
struct FoundGroup {
  Stream stream;
  ConsumerGroup group;
};
// `context` is appended to the NOGROUP error.
Result<FoundGroup> existing_group(const CallStep& step, ByteView key, ByteView group,
                                  ByteView context = {});

// For XGROUP and XINFO, whose arguments are the subcommand, the key and the group.
// Replies to HELP and to invalid subcommands, and then returns false.
bool begin_subcommand(const CallStep& step);
Error subcommand_syntax_error(const CallStep& step);
Result<ConsumerGroup> subcommand_group(const CallStep& step, const Stream& stream);

// Changes the stream at a key, and creates it if necessary. No other key may change meanwhile.
class Change : public StreamEditor {
 public:
  // As in Redis, WATCH ignores changes to consumer groups: the key keeps its version.
  enum Part : std::uint8_t { kEntries, kGroups };

  Change(const CallStep& step, ByteView key, Part part);
  ~Change() { table_.changed(spot_, version_); }
  Change(const Change&) = delete;
  Change& operator=(const Change&) = delete;
  ByteView key() const { return spot_.ref.key; }

 private:
  Change(const CallStep& step, const Spot& spot, Part part);

  Table& table_;
  Spot spot_;
  Version version_;
};

// Finds or creates the consumer, and sets its seen time. The caller saves it.
Consumer touch_consumer(const CallStep& step, Change& stream, const ConsumerGroup& group,
                        ByteView name);

// Whether the key is a change feed whose groups may get no more groups, consumers or pending
// entries.
bool is_at_group_limit(const CallStep& step, ByteView key);
Error group_limit_error();

// Moves the group to `id`, the next entry of the stream.
void advance(const Stream& stream, ConsumerGroup& group, StreamId id);
// How many entries the group has yet to read, if that is known.
std::optional<std::uint64_t> lag_of(const Stream& stream, const ConsumerGroup& group);

// Approximate trimming removes whole batches of this many entries.
std::size_t trim_batch(const Stream& stream, std::size_t max_entries = kTrimBatchEntries);

inline Span first_n(Span positions, std::size_t count) {
  return {positions.first, positions.first + std::min(count, positions.size())};
}
inline std::int64_t elapsed_ms(const CallStep& step, std::int64_t since_ms) {
  return std::max<std::int64_t>(step.now.value() - since_ms, 0);
}
// The delivery count after one more delivery. XNACK FATAL sets it to the maximum.
inline std::uint64_t next_delivery(const CallStep& step, const PendingEntry& pending) {
  const bool stays = pending.deliveries == INT64_MAX && !legacy::wraps_delivery_count(step.command);
  return pending.deliveries + (stays ? 0 : 1);
}

// Adds up the entries of a reply, and reserves memory for them (kv/commands/memory_limit.h). If
// add() returns false, the command has been answered.
class ReplySize {
 public:
  explicit ReplySize(const CallStep& step) : table_(step.table) {}

  bool add(std::size_t entries, std::size_t bytes = 0) {
    bytes_ += bytes + entries * kEntryOverheadBytes;
    return reserve_memory(table_, {.output = bytes_});
  }
  bool add(const Stream& stream, Span positions);
  bool add(const Stream& stream, StreamId id);
  // Whether a reply with so many entries and stored bytes fits, however its fields are divided.
  static bool surely_fits(const Table& table, std::size_t entries, std::size_t bytes);

 private:
  static constexpr std::size_t kEntryOverheadBytes = 4 * kReplyElementBytes;
  const Table& table_;
  std::size_t bytes_ = 0;
  // Entries are measured only once the reply is near the limit.
  boost::container::small_vector<std::pair<Stream, Span>, 2> unmeasured_;
  ReplyMeter measured_;
};

inline void reply_count(ReplyWriter& reply, std::uint64_t count) {
  reply.integer(static_cast<std::int64_t>(count));
}

}  // namespace kvorum::kv::streams
