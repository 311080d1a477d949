// XINFO.
#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/streams/stream_call.h"

namespace kvorum::kv::streams {
namespace {

constexpr std::int64_t kDefaultFullCount = 10;

// Writes the name of a map's field, and returns the writer for its value.
ReplyWriter& field(ReplyWriter& reply, ByteView name) {
  reply.bulk(name);
  return reply;
}

// Three fields.
void reply_progress(ReplyWriter& reply, const Stream& stream, const ConsumerGroup& group) {
  reply_id(field(reply, "last-delivered-id"), group.last_delivered);
  reply.bulk("entries-read");
  group.entries_read == ConsumerGroup::kUnknown ? reply.nil()
                                                : reply_count(reply, group.entries_read);
  reply.bulk("lag");
  const auto lag = lag_of(stream, group);
  lag ? reply_count(reply, *lag) : reply.nil();
}

void reply_groups(ReplyWriter& reply, const Stream& stream) {
  const auto groups = stream.groups();
  reply.array(groups.size());
  for (const auto& group : groups) {
    reply.map(6);
    field(reply, "name").bulk(group.name);
    reply_count(field(reply, "consumers"), stream.consumer_count(group));
    reply_count(field(reply, "pending"), stream.pending(group).size());
    reply_progress(reply, stream, group);
  }
}

void reply_consumers(const CallStep& step, const Stream& stream, const ConsumerGroup& group) {
  auto& reply = step.reply;
  reply.array(stream.consumer_count(group));
  for (const auto& consumer : stream.consumers(group)) {
    reply.map(4);
    field(reply, "name").bulk(consumer.name);
    reply_count(field(reply, "pending"), stream.pending(group, consumer).size());
    field(reply, "idle").integer(elapsed_ms(step, consumer.seen_ms));
    field(reply, "inactive")
        .integer(consumer.active_ms < 0 ? -1 : elapsed_ms(step, consumer.active_ms));
  }
}

// Seven fields. There is no radix tree, but clients expect its two.
void reply_header(ReplyWriter& reply, const Stream& stream) {
  const auto batches = (stream.size() + trim_batch(stream) - 1) / trim_batch(stream);
  reply_count(field(reply, "length"), stream.size());
  reply_count(field(reply, "radix-tree-keys"), batches);
  reply_count(field(reply, "radix-tree-nodes"), batches + 1);
  reply_id(field(reply, "last-generated-id"), stream.header().last_id);
  reply_id(field(reply, "max-deleted-entry-id"), stream.header().max_deleted_id);
  reply_count(field(reply, "entries-added"), stream.header().entries_added);
  reply_id(field(reply, "recorded-first-entry-id"), stream.first_id());
}

void reply_overview(ReplyWriter& reply, const Stream& stream) {
  const auto entry_field = [&](ByteView name, StreamId id) {
    reply.bulk(name);
    const auto entry = stream.find(id);
    entry ? reply_entry(reply, *entry) : reply.nil();
  };
  reply.map(10);
  reply_header(reply, stream);
  reply_count(field(reply, "groups"), stream.group_count());
  entry_field("first-entry", stream.first_id());
  entry_field("last-entry", stream.header().newest_id);
}

void reply_full_group(const CallStep& step, const Stream& stream, const ConsumerGroup& group,
                      std::size_t count) {
  auto& reply = step.reply;
  const auto pending_fields = [&](Span all, bool with_owner) {
    reply_count(field(reply, "pel-count"), all.size());
    const auto listed = first_n(all, count);
    field(reply, "pending").array(listed.size());
    for (auto position = listed.first; position < listed.end; ++position) {
      const auto pending = stream.pending_at(group, position);
      reply.array(with_owner ? 4 : 3);
      reply_id(reply, pending.id);
      if (with_owner) {
        reply.bulk(stream.owner(group, pending));
      }
      reply.integer(step.table.clock_offset().to_system_if_set(pending.delivered_ms));
      reply_count(reply, pending.deliveries);
    }
  };
  reply.map(7);
  field(reply, "name").bulk(group.name);
  reply_progress(reply, stream, group);
  pending_fields(stream.pending(group), true);
  field(reply, "consumers").array(stream.consumer_count(group));
  for (const auto& consumer : stream.consumers(group)) {
    reply.map(5);
    field(reply, "name").bulk(consumer.name);
    field(reply, "seen-time").integer(step.table.clock_offset().to_system_if_set(consumer.seen_ms));
    field(reply, "active-time")
        .integer(step.table.clock_offset().to_system_if_set(consumer.active_ms));
    pending_fields(stream.pending(group, consumer), false);
  }
}

// Limits the cold pending entries that are fetched before the reply is measured.
bool reserve_pending(const CallStep& step, const Stream& stream, std::size_t count) {
  std::size_t entries = 0;
  for (const auto& group : stream.groups()) {
    entries += first_n(stream.pending(group), count).size();
  }
  return ReplySize(step).add(entries);
}

void reply_full(const CallStep& step, const Stream& stream) {
  auto& reply = step.reply;
  const bool has_count = step.count() == 5 && same_word(step.arg(3), "COUNT");
  if (!same_word(step.arg(2), "FULL") || (step.count() != 3 && !has_count)) {
    return reply.error(subcommand_syntax_error(step));
  }
  const auto asked = has_count ? integer(step, 4) : kDefaultFullCount;
  if (!asked) {
    return;
  }
  const auto count =
      *asked == 0 ? SIZE_MAX : static_cast<std::size_t>(*asked < 0 ? kDefaultFullCount : *asked);
  if (!ReplySize(step).add(stream, first_n({0, stream.size()}, count)) ||
      (counts_exact_size(step.table) && !reserve_pending(step, stream, count))) {
    return;
  }
  reply.map(9);
  reply_header(reply, stream);
  reply_entries(field(reply, "entries"), stream, first_n({0, stream.size()}, count));
  field(reply, "groups").array(stream.group_count());
  for (const auto& group : stream.groups()) {
    reply_full_group(step, stream, group, count);
  }
}

}  // namespace
}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xinfo(const CallStep& step) {
  using namespace streams;
  if (!begin_subcommand(step)) {
    return;
  }
  const auto stream = existing_stream(step, step.arg(1));
  if (refused(step, stream)) {
    return;
  }
  if (same_word(step.arg(0), "STREAM")) {
    step.count() == 2 ? reply_overview(step.reply, *stream) : reply_full(step, *stream);
  } else if (same_word(step.arg(0), "GROUPS")) {
    reply_groups(step.reply, *stream);
  } else if (const auto group = subcommand_group(step, *stream); !refused(step, group)) {
    reply_consumers(step, *stream, *group);
  }
}

}  // namespace kvorum::kv::calls
