#include "kv/commands/streams/feed.h"

#include <algorithm>
#include <array>
#include <bit>
#include <initializer_list>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "base/shown_text.h"
#include "base/work_containers.h"
#include "kv/commands/execute.h"
#include "kv/commands/opcodes.h"
#include "kv/commands/streams/stream_wait.h"
#include "kv/legacy/rules.h"
#include "kv/storage/stream.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

// These decide what replicas store, so changing them needs a new cluster version.
constexpr std::size_t kMaxFeedValueBytes = std::size_t{16} << 10;
constexpr std::uint64_t kFeedTrimBytes = std::uint64_t{64} << 10;
constexpr std::uint64_t kFeedEpochPairs = 9'000'000;  // a sequence number then fits into a double

// Changes the stream of a table's feed. No other key may change while it exists.
class FeedAppender {
 public:
  FeedAppender(Table& table, Version version, WallMs now)
      : table_(table),
        spot_(find_feed(table)),
        stream_(table.change(spot_)),
        version_(version),
        first_id_{static_cast<std::uint64_t>(table.clock_offset().to_system(now).value()),
                  std::max<std::uint64_t>(epoch() * kFeedEpochSize,
                                          table.has_exact_feed_positions() ? 1 : 0)} {}
  ~FeedAppender() { table_.changed(spot_, version_); }
  FeedAppender(const FeedAppender&) = delete;
  FeedAppender& operator=(const FeedAppender&) = delete;

  // Never the current epoch, and never 0.
  void begin_epoch(std::uint64_t random) {
    const auto pair = 1 + (epoch() / 2 + random % (kFeedEpochPairs - 1)) % kFeedEpochPairs;
    const auto next = 2 * pair + (table_.has_exact_feed_positions() ? 1 : 0);
    first_id_ = {std::max(first_id_.ms, stream_.header().last_id.ms + 1), next * kFeedEpochSize};
  }

  void add(ByteView event, ByteView key, Version version, std::optional<ByteView> value = {}) {
    const fmt::format_int digits(version.packed);
    const std::array<ByteView, 8> fields{"event",   event,
                                         "key",     key,
                                         "version", ByteView(digits.data(), digits.size()),
                                         "value",   value.value_or(ByteView())};
    stream_.append(std::max(first_id_, stream_.header().last_id.next()),
                   std::span(fields).first(value ? 8 : 6));
    trim();
  }

 private:
  std::uint64_t epoch() const { return feed_epoch(stream_.header().last_id); }

  static Spot find_feed(const Table& table) {
    const auto spot = table.look(table.feed()->key_ref());
    CHECK(spot.row != nullptr && spot.row->type() == Type::kStream, "a feed has lost its stream");
    return spot;
  }

  // By the sizes of entries, because the chunks differ between replicas. The newest entry stays.
  void trim() {
    const auto limit = table_.feed()->definition.max_bytes;
    if (stream_.entry_bytes() <= limit) {
      return;
    }
    const auto target = limit - std::min(kFeedTrimBytes, limit / 2);
    std::size_t count = 0;
    for (auto most = stream_.size() - 1; count < most;) {
      const auto middle = count + (most - count) / 2;
      if (stream_.entry_bytes({middle, stream_.size()}) > target) {
        count = middle + 1;
      } else {
        most = middle;
      }
    }
    if (count == 0) {
      return;
    }
    if (table_.has_exact_feed_positions()) {
      StreamId trimmed;
      stream_.each({count - 1, count}, [&](const StreamEntry& entry) { trimmed = entry.id; });
      stream_.set_history(stream_.header().last_id, trimmed, stream_.header().entries_added);
    }
    stream_.erase_oldest(count);
  }

  Table& table_;
  Spot spot_;
  StreamEditor stream_;
  Version version_;
  StreamId first_id_;  // of this millisecond
};

void start_feed(Table& table, Feed feed, StreamId after, Version version, WallMs now) {
  auto stream = table.make_large(Elements(Type::kStream, {}));
  StreamEditor(stream).set_history(after, kMinStreamId, 0);
  feed.collection = stream.id();
  table.set_feed(std::make_shared<const Feed>(std::move(feed)));
  table.put(table.look(table.feed()->key), std::move(stream), version, std::nullopt);
  FeedAppender(table, version, now).add("start", {}, version);
}

// Whether the request repeats the feed's definition with a higher MAXBYTES.
bool raises_limit(const FeedRequest& request, FeedDefinition current) {
  const auto limit = std::exchange(current.max_bytes, request.definition.max_bytes);
  return request.has_max_bytes && limit < current.max_bytes && current == request.definition;
}

Result<void> create_feed(const Command& command, Table& table, Version version, WallMs now) {
  const auto key = command.args[1];
  auto request = parse_feed_request(key_args(command), static_cast<std::uint64_t>(command.number));
  if (!request || key.size() >= Row::kMaxKeyBytes) {
    return fail(ErrorCode::kGeneric, "malformed command");
  }
  if (table.is_feed(key) && !legacy::has_first_feed_rules(command) &&
      raises_limit(*request, table.feed()->definition)) {
    auto feed = *table.feed();
    feed.definition = std::move(request->definition);
    table.set_feed(std::make_shared<const Feed>(std::move(feed)));
    return {};
  }
  if (table.feed() != nullptr) {
    return fail(ErrorCode::kGeneric,
                "there is already a feed for these keys, '{}', and there can be only one feed per "
                "partition",
                printable(table.feed()->key));
  }
  if (table.find(key) != nullptr) {
    return fail(ErrorCode::kBusyKey,
                "the key exists, as it does after KV.FEED DROP or MKSTREAM; delete it, then create "
                "the feed, and then its consumer groups");
  }
  start_feed(table, {Bytes(key), std::move(request->definition)}, kMinStreamId, version, now);
  return {};
}

Result<void> drop_feed(ByteView key, Table& table, Version version, WallMs now) {
  if (!table.is_feed(key)) {
    return fail(ErrorCode::kGeneric, "no such feed");
  }
  FeedAppender(table, version, now).add("end", {}, version);
  table.set_feed(nullptr);
  return {};
}

// A flat string that has just changed is in memory on every replica.
std::optional<ByteView> feed_value_of(const Row* row) {
  if (row == nullptr || !row->is_flat_string() || row->value_size() > kMaxFeedValueBytes) {
    return std::nullopt;
  }
  CHECK(!row->cold());
  return row->value();
}

// Keys that are gone get the event `removal`, and `version`.
void append_touched_keys(Table& table, FeedEvent removal, Version version, WallMs now) {
  auto& touched = table.touched_keys();
  if (touched.empty()) {
    return;
  }
  const auto& definition = table.feed()->definition;
  const bool is_expiry = removal == FeedEvent::kExpired;
  // Keys with the same deadline expire in another order on a replica that has restarted.
  if (!is_expiry || !KVORUM_MUTANT(kUnsortedExpiry)) {
    touched.sort();
  }
  std::optional<FeedAppender> feed;
  touched.each([&](const KeyRef& key, Version before) {
    work::charge(2 * work::kKeyChangeNs);
    const auto* const row = table.look(key).row;
    const auto event = row != nullptr ? FeedEvent::kPut : removal;
    // The version of an expiry can be that of the previous entry's last command.
    const bool has_changed = is_expiry || (row != nullptr ? row->version() : Version()) != before;
    if (!has_changed || !definition.has(event)) {
      return;
    }
    if (!feed) {
      feed.emplace(table, version, now);
    }
    feed->add(name_of(event), key.key, row != nullptr ? row->version() : version,
              definition.has_values ? feed_value_of(row) : std::nullopt);
  });
  touched.clear();
}

bool is_one_of(const Command& command, std::initializer_list<Call> calls) {
  return command.op == Op::kCall &&
         std::ranges::find(calls, static_cast<Call>(command.number)) != calls.end();
}

Result<void> check_feed_use(const Command& command, const Table& table, FeedCaller caller) {
  if (caller == FeedCaller::kNested || is_transaction(command.op)) {
    const Error error{ErrorCode::kRefused,
                      "transactions, scripts and KV.ONCE can use only XACK on a change feed"};
    return std::unexpected(is_transaction(command.op) ? discarded_because_of(error) : error);
  }
  const bool claims = is_one_of(command, {Call::xclaim, Call::xautoclaim});
  if (!claims && !is_one_of(command, {Call::xgroup, Call::xreadgroup, Call::xnack})) {
    return std::unexpected(feed_is_read_only());
  }
  if (claims && command.has(kWriteOnly)) {
    return fail(ErrorCode::kNoPerm, "claiming the entries of a change feed needs read access");
  }
  // An error of the feed, which a trial cannot foresee, would decide what the other streams need.
  bool is_alone = true;
  each_key(command, [&](ByteView key) { is_alone = is_alone && table.is_feed(key); });
  if (!is_alone) {
    return fail(ErrorCode::kRefused, "XREADGROUP cannot read a change feed and another stream");
  }
  return {};
}

}  // namespace

void change_feed(const Command& command, Table& table, Version version, WallMs now,
                 ReplyWriter& reply) {
  const auto done = command.op == Op::kCreateFeed ? create_feed(command, table, version, now)
                                                  : drop_feed(command.args[1], table, version, now);
  done ? reply.status("OK") : reply.error(done.error());
}

void reply_feed_info(const Table& table, ReplyWriter& reply) {
  const auto& feed = table.feed();
  const auto stream = feed != nullptr ? stream_at(table, feed->key) : std::nullopt;
  if (!stream) {
    return reply.array(0);
  }
  const auto& definition = feed->definition;
  const auto text = [&reply](ByteView name, ByteView value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  const auto number = [&reply](ByteView name, std::uint64_t value) {
    reply.bulk(name);
    reply.integer(static_cast<std::int64_t>(value));
  };
  reply.array(1);
  reply.map(10);
  text("key", feed->key);
  reply.bulk("prefixes");
  reply.array(definition.prefixes.size());
  for (const auto& prefix : definition.prefixes) {
    reply.bulk(prefix);
  }
  reply.bulk("events");
  reply.array(static_cast<std::size_t>(std::popcount(definition.events)));
  for (const auto event : kFeedEvents) {
    if (definition.has(event)) {
      reply.bulk(name_of(event));
    }
  }
  number("values", definition.has_values ? 1 : 0);
  number("maxbytes", definition.max_bytes);
  number("length", stream->size());
  number("bytes", stream->entry_bytes());
  number("group-bytes", stream->group_bytes());
  text("first-id", format_stream_id(stream->first_id()));
  text("last-id", format_stream_id(stream->header().last_id));
}

void append_expiries(Table& table, Version version, WallMs now) {
  append_touched_keys(table, FeedEvent::kExpired, version, now);
}

void append_changes(Table& table, const Command& command, Version version, WallMs now) {
  const bool evicts = command.op == Op::kDel && command.has(kEvicts);
  append_touched_keys(table, evicts ? FeedEvent::kEvicted : FeedEvent::kDel, version, now);
}

std::optional<ByteView> changed_key(const StreamEntry& entry) {
  Reader reader(entry.fields);
  reader.varint();
  const auto next_value = [&reader] {
    reader.bytes();  // its name
    return reader.bytes();
  };
  const auto event = next_value();
  return event == "start" || event == "end" ? std::nullopt : std::optional(next_value());
}

void mark_lost_changes(Table& table, const Entry& entry, Term previous, Version version,
                       WallMs now) {
  // A term begins with this type only after Raft::take_over(), or a start from copied directories.
  const bool is_recovery = entry.type == EntryType::kConfig && entry.term != previous;
  if (table.feed()->is_restored) {
    auto feed = *table.feed();
    feed.is_restored = false;
    table.set_feed(std::make_shared<const Feed>(std::move(feed)));
  } else if (!is_recovery) {
    return;
  }
  // The epoch is a hash, because a counter would repeat an epoch that was itself lost.
  Bytes seed = *entry.payload;
  put_fixed(seed, entry.term.value());
  put_fixed(seed, entry.index.value());
  put_fixed(seed, now.value());
  FeedAppender feed(table, version, now);
  feed.begin_epoch(checksum(seed));
  feed.add("start", {}, version);
}

FeedRestart::FeedRestart(const Table& before)
    : feed_(before.feed()),
      last_id_(feed_ != nullptr ? last_stream_id(before, feed_->key) : kMinStreamId) {}

void FeedRestart::start_in(Table& emptied, Version version, WallMs now) const {
  if (feed_ != nullptr) {
    start_feed(emptied, *feed_, last_id_, version, now);
  }
}

bool depends_on_feed(const Command& command, const Table& table) {
  const auto names_feed = [&table](const Command& one) {
    bool names = one.op == Op::kFeedInfo || one.op == Op::kDump;
    if (!is_transaction(one.op) && !is_once(one.op) && !is_script(one) && well_formed(one)) {
      each_key(one, [&](ByteView key) { names = names || table.is_feed(key); });
    }
    return names && !is_one_of(one, {Call::xack});
  };
  return table.feed() != nullptr && any_command(command, names_feed);
}

// A transaction is refused as a whole, because its memory estimate would depend on the feed.
bool refuse_feed_use(const Command& command, const Table& table, FeedCaller caller,
                     ReplyWriter& reply) {
  const auto op = command.op;
  if (op == Op::kSet && !table.is_feed(command.args[0])) {  // the most common write
    return false;
  }
  if (is_once(op) || op == Op::kEffects || changes_feed(op) ||
      (caller == FeedCaller::kDirect && !is_write(op)) || !depends_on_feed(command, table)) {
    return false;
  }
  const auto allowed = check_feed_use(command, table, caller);
  if (!allowed) {
    reply.error(allowed.error());
  }
  return !allowed;
}

Error feed_is_read_only() {
  return {ErrorCode::kRefused, "this key is a change feed; drop it with KV.FEED DROP first"};
}

}  // namespace kvorum::kv
