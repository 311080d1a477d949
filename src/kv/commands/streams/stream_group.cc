// XGROUP.
#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/streams/stream_call.h"

namespace kvorum::kv::streams {
namespace {

struct GroupOptions {
  bool creates_stream = false;
  std::uint64_t entries_read = ConsumerGroup::kUnknown;
};

Result<GroupOptions> parse_group_options(const CallStep& step) {
  GroupOptions options;
  for (std::size_t i = 4; i < step.count(); ++i) {
    if (same_word(step.arg(0), "CREATE") && same_word(step.arg(i), "MKSTREAM")) {
      options.creates_stream = true;
    } else if (i + 1 < step.count() && same_word(step.arg(i), "ENTRIESREAD")) {
      const auto read = parse_integer(step.arg(++i));
      if (!read || *read < -1) {
        return read ? fail(ErrorCode::kGeneric, "value for ENTRIESREAD must be positive or -1")
                    : fail(ErrorCode::kNotInteger);
      }
      options.entries_read = static_cast<std::uint64_t>(*read);
    } else {
      return std::unexpected(subcommand_syntax_error(step));
    }
  }
  return options;
}

// In a change feed, 0 stands for the oldest entry that remains now, so that only a later trim is a
// gap.
StreamId group_position(const CallStep& step, StreamId id) {
  const bool resolves = id == kMinStreamId && step.table.is_feed(step.arg(1)) &&
                        !legacy::has_first_feed_rules(step.command);
  const auto feed = resolves ? stream_at(step.table, step.arg(1)) : std::nullopt;
  return feed && feed->header().entries_added > feed->size() ? feed->first_id().previous() : id;
}

void create_group(const CallStep& step, const std::optional<Stream>& stream,
                  const GroupOptions& options) {
  const auto id =
      step.arg(3) == "$" ? last_stream_id(step.table, step.arg(1)) : parse_id(step.arg(3));
  if (refused(step, id)) {
    return;
  }
  if (stream && stream->group(step.arg(2))) {
    return refuse(step, ErrorCode::kBusyGroup);
  }
  if (is_at_group_limit(step, step.arg(1))) {
    return step.reply.error(group_limit_error());
  }
  ConsumerGroup group{step.arg(2), 0, group_position(step, *id), options.entries_read};
  Change(step, step.arg(1), Change::kGroups).save(group);
  notify(step, {kStreamEvents, "xgroup-create", step.arg(1)});
  step.reply.status("OK");
}

void destroy_group(const CallStep& step, const Stream& stream) {
  const auto group = stream.group(step.arg(2));
  if (group) {
    Change(step, step.arg(1), Change::kGroups).erase(*group);
    notify(step, {kStreamEvents, "xgroup-destroy", step.arg(1)});
  }
  step.reply.integer(group ? 1 : 0);
}

void set_group_id(const CallStep& step, const Stream& stream, ConsumerGroup group,
                  const GroupOptions& options) {
  const auto id = step.arg(3) == "$" ? stream.header().last_id : parse_bound(step.arg(3));
  if (refused(step, id)) {
    return;
  }
  group.last_delivered = group_position(step, *id);
  group.entries_read = options.entries_read;
  Change(step, step.arg(1), Change::kGroups).save(group);
  notify(step, {kStreamEvents, "xgroup-setid", step.arg(1)});
  step.reply.status("OK");
}

void create_consumer(const CallStep& step, const Stream& stream, const ConsumerGroup& group) {
  if (stream.consumer(group, step.arg(3))) {
    return step.reply.integer(0);
  }
  if (is_at_group_limit(step, step.arg(1))) {
    return step.reply.error(group_limit_error());
  }
  Change change(step, step.arg(1), Change::kGroups);
  touch_consumer(step, change, group, step.arg(3));
  step.reply.integer(1);
}

void delete_consumer(const CallStep& step, const Stream& stream, const ConsumerGroup& group) {
  const auto consumer = stream.consumer(group, step.arg(3));
  if (!consumer) {
    return step.reply.integer(0);
  }
  reply_count(step.reply, Change(step, step.arg(1), Change::kGroups).erase(group, *consumer));
  notify(step, {kStreamEvents, "xgroup-delconsumer", step.arg(1)});
}

}  // namespace
}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xgroup(const CallStep& step) {
  using namespace streams;
  if (!begin_subcommand(step)) {
    return;
  }
  const auto options = parse_group_options(step);
  const auto found = find_stream(step, step.arg(1));
  if (refused(step, options) || refused(step, found)) {
    return;
  }
  const auto& stream = *found;
  if (same_word(step.arg(0), "CREATE") && (stream || options->creates_stream)) {
    return create_group(step, stream, *options);
  }
  if (!stream) {
    return refuse(step,
                  "The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
                  "want to use the MKSTREAM option to create an empty stream automatically.");
  }
  if (same_word(step.arg(0), "DESTROY")) {
    return destroy_group(step, *stream);
  }
  const auto group = subcommand_group(step, *stream);
  if (refused(step, group)) {
    return;
  }
  if (same_word(step.arg(0), "SETID")) {
    set_group_id(step, *stream, *group, *options);
  } else if (same_word(step.arg(0), "CREATECONSUMER")) {
    create_consumer(step, *stream, *group);
  } else {
    delete_consumer(step, *stream, *group);
  }
}

}  // namespace kvorum::kv::calls
