// XREAD and XREADGROUP.
#include <tuple>

#include "base/mutant.h"
#include "kv/commands/streams/stream_call.h"
#include "kv/legacy/rules.h"

namespace kvorum::kv::streams {
namespace {

constexpr std::size_t kDeliveryBatch = 1024;  // entries that become pending in one step

// One of the streams that the command names.
struct Source {
  ByteView key;
  Stream stream;
  StreamId after;  // ">" is the maximum
  // The result: consecutive entries, or the consumer's pending ones.
  Span entries = {};
  std::optional<std::vector<StreamId>> history = std::nullopt;
  std::vector<PendingEntry> claimed = {};  // as they were before; they precede `entries`

  bool is_empty() const { return !history && entries.size() == 0 && claimed.empty(); }
};

Result<StreamId> parse_read_id(const CallStep& step, const StreamRead& read, std::size_t index) {
  const auto text = step.arg(read.first_id + index);
  const bool wants_last = text == "+" && !legacy::lacks_redis8_options(step.command);
  if ((text == "$" || wants_last) && read.group) {
    return fail(ErrorCode::kGeneric,
                "The {0} ID is meaningless in the context of XREADGROUP: you want to read the "
                "history of this consumer by specifying a proper ID, or use the > ID to get new "
                "messages. The {0} ID would just return an empty result set.",
                text);
  }
  if (wants_last) {
    const auto stream = stream_at(step.table, step.arg(read.first_key + index));
    return stream && stream->size() > 0 ? stream->header().newest_id.previous() : kMaxStreamId;
  }
  if (text == ">" && !read.group) {
    return fail(ErrorCode::kGeneric,
                "The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
                "<consumer> option.");
  }
  return text == "$" || text == ">" ? kMaxStreamId : parse_id(text);
}

// A group's position is part of the data, so it survives a recovery or a restore.
bool has_group_gap(const CallStep& step, const Stream& feed, StreamId position) {
  const bool is_trimmed = feed.header().entries_added > feed.size();
  if (position == kMinStreamId) {
    return is_trimmed;
  }
  if (legacy::has_first_feed_rules(step.command)) {
    return position <= feed.header().last_id && !feed.find(position);
  }
  if (const auto trimmed = feed.header().max_deleted_id; trimmed != kMinStreamId) {
    return position < trimmed;
  }
  // The ID just before an untrimmed feed is from before a flush.
  return position < (is_trimmed ? feed.first_id().previous() : feed.first_id());
}

Result<void> check_feed_read(const CallStep& step, const StreamRead& read, const Source& source,
                             ByteView id) {
  const auto& feed = source.stream;
  const auto group = read.group ? feed.group(*read.group) : std::nullopt;
  const bool wants_new = source.after == kMaxStreamId;
  bool has_gap = false;
  if (!group) {
    const auto reader =
        step.command.has(kConfirmed) ? FeedReader::kConfirmed : FeedReader::kUnconfirmed;
    has_gap = id != "+" && has_feed_gap(step.table, source.key, {source.after, id}, reader);
  } else if (wants_new) {
    has_gap = has_group_gap(step, feed, group->last_delivered) && !KVORUM_MUTANT(kSilentTrim);
  }
  if (has_gap) {
    return fail(ErrorCode::kGap);
  }
  if (group && is_at_group_limit(step, source.key) &&
      ((wants_new && !read.no_ack) || !feed.consumer(*group, read.consumer))) {
    return std::unexpected(group_limit_error());
  }
  return {};
}

// Validates all keys and IDs, and returns the streams that exist. Nothing: it replied with an
// error.
std::optional<std::vector<Source>> find_sources(const CallStep& step, const StreamRead& read) {
  constexpr ByteView kContext = " in XREADGROUP with GROUP option";
  std::vector<Source> sources;
  for (std::size_t i = 0; i < read.streams; ++i) {
    const auto key = step.arg(read.first_key + i);
    const auto stream = find_stream(step, key);
    const auto id = parse_read_id(step, read, i);
    if (refused(step, stream) ||
        (read.group && refused(step, existing_group(step, key, *read.group, kContext))) ||
        refused(step, id)) {
      return std::nullopt;
    }
    if (*stream) {
      sources.push_back({key, **stream, *id});
    }
    if (step.table.is_feed(key) &&
        refused(step, check_feed_read(step, read, sources.back(), step.arg(read.first_id + i)))) {
      return std::nullopt;
    }
  }
  return sources;
}

// The pending entries that CLAIM takes, those that have been idle longest first. Deleted entries
// are passed over, except in a change feed.
std::vector<PendingEntry> find_claimable(const CallStep& step, const StreamRead& read,
                                         const Source& source, const ConsumerGroup& group) {
  const auto& stream = source.stream;
  const bool claims_all = claims_trimmed(step.table, source.key, step.command);
  const auto is_older = [](const PendingEntry& a, const PendingEntry& b) {
    return std::tie(a.delivered_ms, a.id) < std::tie(b.delivered_ms, b.id);
  };
  // In a trial a cold entry looks deleted, and going on to the next one would fetch them all.
  const auto* const cold = step.scripts.missing;
  const auto cold_before = cold != nullptr ? cold->size() : 0;
  const auto may_exist = [&](StreamId id) {
    return claims_all || stream.find(id) || (cold != nullptr && cold->size() > cold_before);
  };
  std::vector<PendingEntry> oldest;  // a heap with the newest on top
  stream.each_pending(group, [&](const PendingEntry& pending) {
    if (elapsed_ms(step, pending.delivered_ms) < read.claim_idle_ms ||
        (oldest.size() == read.count && !is_older(pending, oldest.front())) ||
        !may_exist(pending.id)) {
      return;
    }
    work::push_back(oldest, pending);
    std::push_heap(oldest.begin(), oldest.end(), is_older);
    if (oldest.size() > read.count) {
      std::pop_heap(oldest.begin(), oldest.end(), is_older);
      oldest.pop_back();
    }
  });
  work::stable_sort(oldest, is_older);
  return oldest;
}

void deliver(const CallStep& step, const StreamRead& read, Source& source) {
  const auto now = step.now.value();
  Change stream(step, source.key, Change::kGroups);
  auto group = stream.group(read.group.value_or("")).value_or(ConsumerGroup());
  auto consumer = touch_consumer(step, stream, group, read.consumer);
  if (source.after == kMaxStreamId) {
    for (const auto& pending : source.claimed) {
      work::charge(work::kKeyChangeNs);
      stream.put_pending(group, {pending.id, consumer.number, now, next_delivery(step, pending)});
      consumer.active_ms = now;
    }
    source.entries =
        first_n(stream.entries_after(group.last_delivered), read.count - source.claimed.size());
    std::vector<StreamId> ids;
    for (auto left = source.entries; left.size() > 0; left.first += ids.size()) {
      ids.clear();
      stream.each(first_n(left, kDeliveryBatch), [&](const StreamEntry& entry) {
        advance(stream, group, entry.id);
        ids.push_back(entry.id);
      });
      if (!read.no_ack) {
        stream.put_pending(group, ids, consumer, now);
        consumer.active_ms = now;
      }
    }
    stream.save(group);
  } else {
    auto& history = source.history.emplace();
    const auto owned = first_n(stream.pending(group, consumer, {source.after.next()}), read.count);
    for (auto position = owned.first; position < owned.end; ++position) {
      const auto pending = stream.pending_at(group, position);
      history.push_back(pending.id);
      if (stream.find(pending.id)) {
        stream.put_pending(group, {pending.id, consumer.number, now, next_delivery(step, pending)});
      }
    }
  }
  stream.save(group, consumer);
}

// Selects the entries that CLAIM takes from each stream. Returns false after sending an error.
bool select_claimed(const CallStep& step, const StreamRead& read, std::vector<Source>& sources,
                    ReplySize& size) {
  work::Map<ByteView, bool> seen;  // a key may be named twice
  for (auto& source : sources) {
    const auto group = source.stream.group(read.group.value_or(""));
    if (!group || source.after != kMaxStreamId || !seen.try_emplace(source.key, true).second) {
      continue;
    }
    source.claimed = find_claimable(step, read, source, *group);
    for (const auto& pending : source.claimed) {
      if (!size.add(source.stream, pending.id)) {
        return false;
      }
    }
  }
  return true;
}

// With CLAIM, each entry also has its idle time and the number of earlier deliveries.
void reply_with_claimed(const CallStep& step, const Source& source) {
  const auto reply_one = [&step](const StreamEntry& entry, std::int64_t idle,
                                 std::uint64_t deliveries) {
    work::charge_bytes(entry.fields.size());
    reply_entry(step.reply, entry, 2);
    step.reply.integer(idle);
    reply_count(step.reply, deliveries);
  };
  step.reply.array(source.claimed.size() + source.entries.size());
  for (const auto& pending : source.claimed) {
    reply_one(source.stream.find(pending.id).value_or(StreamEntry{pending.id, {}}),
              elapsed_ms(step, pending.delivered_ms), pending.deliveries);
  }
  source.stream.each(source.entries, [&](const StreamEntry& entry) { reply_one(entry, 0, 0); });
}

// Before anything is delivered.
bool add_size(const StreamRead& read, const Source& source, ReplySize& size) {
  const auto& stream = source.stream;
  const auto group = read.group ? stream.group(*read.group) : std::nullopt;
  if (!group || source.after == kMaxStreamId) {
    const auto after = group ? group->last_delivered : source.after;
    return size.add(stream,
                    first_n(stream.entries_after(after), read.count - source.claimed.size()));
  }
  const auto consumer = stream.consumer(*group, read.consumer);
  const auto owned =
      consumer ? first_n(stream.pending(*group, *consumer, {source.after.next()}), read.count)
               : Span();
  for (auto position = owned.first; position < owned.end; ++position) {
    if (!size.add(stream, stream.pending_at(*group, position).id)) {
      return false;
    }
  }
  return true;
}

void read_streams(const CallStep& step) {
  const auto read = parse_stream_read(step.command);
  auto sources = refused(step, read) ? std::nullopt : find_sources(step, *read);
  ReplySize size(step);
  if (!sources || (read->claim_idle_ms && !select_claimed(step, *read, *sources, size)) ||
      !std::all_of(sources->begin(), sources->end(),
                   [&](const Source& one) { return add_size(*read, one, size); })) {
    return;
  }
  for (auto& source : *sources) {
    if (read->group) {
      deliver(step, *read, source);
    } else {
      source.entries = first_n(source.stream.entries_after(source.after), read->count);
    }
  }
  std::erase_if(*sources, [](const Source& one) { return one.is_empty(); });
  if (sources->empty()) {
    return step.reply.nil_array();
  }
  step.reply.nested_map(sources->size());
  for (const auto& source : *sources) {
    step.reply.nested_pair();
    step.reply.bulk(source.key);
    if (source.history) {
      reply_entries(step.reply, source.stream, *source.history);
    } else if (read->claim_idle_ms) {
      reply_with_claimed(step, source);
    } else {
      reply_entries(step.reply, source.stream, source.entries);
    }
  }
}

}  // namespace
}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xread(const CallStep& step) { streams::read_streams(step); }
void xreadgroup(const CallStep& step) { streams::read_streams(step); }

}  // namespace kvorum::kv::calls
