#include "node/features/blocking/feed_watch.h"

#include <utility>

#include "kv/base/kept_reply.h"
#include "kv/commands/streams/feed.h"
#include "kv/storage/table.h"

namespace kvorum::node {
namespace {

// Without grants, only a ReadIndex round shows that this replica has stopped applying the log.
constexpr std::int64_t kWatchConfirmationMs = 5000;
constexpr std::int64_t kWatchCatchUpMs = 1;

}  // namespace

FeedWatch::FeedWatch(const Command& command, const kv::StreamRead& read, kv::StreamId after)
    : BlockingCommand(command),
      feed_(command.args[read.first_key]),
      prefix_(read.prefix.value_or(ByteView())),
      id_argument_(read.first_id),
      count_(read.count),
      first_position_(after),
      position_(after),
      stored_position_(after) {
  demand_.count = 0;
  timeout_ms_ = read.block_ms.value_or(0);
}

bool FeedWatch::has_gap(const kv::Table& table, ByteView feed, kv::StreamId position) {
  constexpr ByteView kFormOfId = "0-0";  // not that of a time
  return kv::has_feed_gap(table, feed, {position, kFormOfId}, kv::FeedReader::kConfirmed);
}

BlockingCommand::Readiness FeedWatch::inspect(Partition& partition) {
  skipped_ = 0;
  const auto& table = partition.machine().table();
  const auto stream = table.is_feed(feed_) ? kv::stream_at(table, feed_) : std::nullopt;
  const bool has_reply = !stream || has_gap(table, feed_, position_) || skip_others(*stream);
  is_caught_up_ = !kv::has_entries_after(table, feed_, position_);
  retry_ms_ = is_caught_up_ ? kWatchConfirmationMs : kWatchCatchUpMs;
  store_position();
  return has_reply ? Readiness::kMustRun : Readiness::kEmpty;
}

bool FeedWatch::skip_others(const kv::Stream& stream) {
  constexpr std::size_t kStepEntries = 16;  // a visit cannot end early
  const auto unread = stream.entries_after(position_);
  const auto end = std::min(unread.end, unread.first + kScanEntries);
  bool is_found = false;
  for (auto first = unread.first; first < end && !is_found; first += kStepEntries) {
    stream.each({first, std::min(end, first + kStepEntries)}, [&](const kv::StreamEntry& entry) {
      const auto key = kv::changed_key(entry);
      is_found = is_found || !key || key->starts_with(prefix_);
      if (!is_found) {
        position_ = entry.id;
        ++skipped_;
      }
    });
  }
  return is_found;
}

void FeedWatch::store_position() {
  if (std::exchange(stored_position_, position_) != position_) {
    const auto id = kv::format_stream_id(position_);
    auto advanced = command();
    advanced.args[id_argument_] = id;
    encoded_ = encoded(advanced);
  }
}

Bytes FeedWatch::position_reply() const {
  Bytes recorded;
  kv::ReplyRecorder reply(recorded);
  reply.nested_map(1);
  reply.nested_pair();
  reply.bulk(feed_);
  reply.array(1);
  reply.array(2);
  reply.bulk(kv::format_stream_id(position_));
  reply.nil_array();
  return recorded;
}

}  // namespace kvorum::node
