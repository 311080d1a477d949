#include "node/features/blocking/stream_command.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "kv/commands/streams/stream_wait.h"
#include "model/calls.h"
#include "node/features/blocking/feed_watch.h"

namespace kvorum::node {
namespace {

class StreamReadCommand final : public BlockingCommand {
 public:
  StreamReadCommand(const Command& command, const kv::StreamRead& read)
      : BlockingCommand(command),
        first_key_(read.first_key),
        streams_(read.streams),
        count_(read.count) {
    demand_.count = 0;
    timeout_ms_ = read.block_ms.value_or(0);
  }

  Readiness inspect(Partition& partition) override {
    if (demand_.sources.empty() && !resolve_ids(partition.machine())) {
      return Readiness::kMustRun;
    }
    const bool any = std::any_of(
        demand_.sources.begin(), demand_.sources.end(),
        [&](const WaitSource& source) { return stream_supply(partition, source, 1) > 0U; });
    return any ? Readiness::kMustRun : Readiness::kEmpty;
  }

  std::size_t reply_bytes(const kv::Table& table) const override {
    std::size_t bytes = 0;
    for (const auto& source : demand_.sources) {
      const auto seen = kv::parse_stream_id(source.detail).value_or(kv::kMaxStreamId);
      bytes += kv::estimate_bytes_after(table, source.key, seen, count_);
    }
    return bytes;
  }

 private:
  // Replaces each "$" by the stream's last ID, and so each "+" of an empty stream. Returns false if
  // the command will fail, or has a last entry to return.
  bool resolve_ids(const kv::Machine& machine) {
    auto resolved = command();
    demand_.sources.reserve(streams_);  // `resolved` borrows from them
    for (auto at = first_key_; at < first_key_ + streams_; ++at) {
      const auto key = resolved.args[at];
      auto& text = resolved.args[at + streams_];
      const auto stream = kv::stream_at(machine.table(), key);
      const bool awaits_first = text == "+" && (!stream || stream->size() == 0);
      const auto id = text == "$" || awaits_first ? kv::last_stream_id(machine.table(), key)
                                                  : kv::parse_stream_id(text);
      if (!id || (!stream && machine.version_of(key) != Version())) {
        return false;
      }
      const bool is_time = text == std::to_string(id->ms);  // see kv::FeedPosition
      demand_.sources.push_back({Bytes(key), WaitSource::Kind::kStream,
                                 is_time ? Bytes(text) : kv::format_stream_id(*id)});
      text = demand_.sources.back().detail;
    }
    encoded_ = encoded(resolved);
    return true;
  }

  std::size_t first_key_;
  std::size_t streams_;
  std::size_t count_;
};

constexpr std::int64_t kNoDelivery = INT64_MAX;

// The earliest delivery time among the group's pending entries that can be claimed. It is 0 if
// they are cold, or too many to look at without yielding.
std::int64_t oldest_delivery_ms(Partition& partition, ByteView key, const kv::Stream& stream,
                                const kv::ConsumerGroup& group, const Command& read) {
  constexpr std::size_t kMaxInspected = 1000;
  const auto count = std::to_string(kMaxInspected);
  const auto listing = make_call(Call::xpending, {key, group.name, "-", "+", count});
  if (!partition.cold().fetch_values(listing, ConnId()) ||
      stream.pending(group).size() > kMaxInspected) {
    return 0;
  }
  auto oldest = kNoDelivery;
  if (stream.size() > 0) {
    const auto first = kv::claims_trimmed(partition.machine().table(), key, read)
                           ? kv::kMinStreamId
                           : stream.first_id();
    stream.each_pending(group, [&](const kv::PendingEntry& pending) {
      oldest = pending.id >= first ? std::min(oldest, pending.delivered_ms) : oldest;
    });
  }
  return oldest;
}

class GroupReadCommand final : public BlockingCommand {
 public:
  GroupReadCommand(const Command& command, const kv::StreamRead& read)
      : BlockingCommand(command), consumer_(read.consumer), claim_idle_ms_(read.claim_idle_ms) {
    for (const auto key : key_args(command).subspan(read.first_key, read.streams)) {
      demand_.sources.push_back(
          {Bytes(key), WaitSource::Kind::kStreamGroup, Bytes(read.group.value_or(""))});
    }
    demand_.count = std::min(read.count, Demand::kMaxCount);
    timeout_ms_ = read.block_ms.value_or(0);
    if (read.claim_idle_ms) {  // entries become idle without any write
      retry_ms_ = std::clamp(*read.claim_idle_ms / 10, kMinClaimRetryMs, kMaxClaimRetryMs);
    }
  }

  Readiness inspect(Partition& partition) override {
    oldest_delivery_ms_ = kNoDelivery;
    auto readiness = Readiness::kEmpty;
    for (const auto& source : demand_.sources) {
      const auto stream = kv::stream_at(partition.machine().table(), source.key);
      const auto group = stream ? stream->group(source.detail) : std::nullopt;
      const auto consumer = stream && group ? stream->consumer(*group, consumer_) : std::nullopt;
      if (!stream || !group || !consumer) {
        return Readiness::kMustRun;  // it fails, or creates the consumer
      }
      seen_ms_ = std::min(seen_ms_, consumer->seen_ms);
      if (claim_idle_ms_) {
        oldest_delivery_ms_ =
            std::min(oldest_delivery_ms_,
                     oldest_delivery_ms(partition, source.key, *stream, *group, command()));
      }
      if (stream->header().newest_id > group->last_delivered) {
        readiness = Readiness::kAvailable;
      }
    }
    return readiness;
  }

  bool is_due(WallMs now) override {
    return begins_idle(now) ||
           (claim_idle_ms_ && oldest_delivery_ms_ != kNoDelivery &&
            std::max<std::int64_t>(now.value() - oldest_delivery_ms_, 0) >= *claim_idle_ms_);
  }

  // It reads the consumer's history behind an ID that no entry reaches in practice.
  std::optional<Command> take_touch(WallMs now) override {
    if (!begins_idle(now)) {
      return std::nullopt;
    }
    auto touch = command();
    std::fill(touch.args.end() - std::ssize(demand_.sources), touch.args.end(),
              ByteView("18446744073709551615-0"));
    return touch;
  }

 private:
  static constexpr std::int64_t kMinClaimRetryMs = 100;
  static constexpr std::int64_t kMaxClaimRetryMs = 1000;

  // Resetting the idle time takes a log entry, so a consumer that polls does it once a second.
  bool begins_idle(WallMs now) {
    constexpr std::int64_t kIdlePrecisionMs = 1000;
    return !std::exchange(has_begun_, true) && seen_ms_ <= now.value() - kIdlePrecisionMs;
  }

  Bytes consumer_;
  std::int64_t seen_ms_ = INT64_MAX;  // the earliest among its streams
  bool has_begun_ = false;
  std::optional<std::int64_t> claim_idle_ms_;
  std::int64_t oldest_delivery_ms_ = kNoDelivery;  // as of the last inspect()
};

}  // namespace

Result<std::unique_ptr<BlockingCommand>> parse_stream_command(const Command& command) {
  return kv::parse_stream_read(command).transform(
      [&](const kv::StreamRead& read) -> std::unique_ptr<BlockingCommand> {
        if (read.block_ms && !read.group) {
          auto confirmed = command;  // it runs only after a ReadIndex round
          confirmed.flags |= kConfirmed;
          if (const auto after = read.prefix && read.streams == 1
                                     ? kv::parse_stream_id(command.args[read.first_id])
                                     : std::nullopt) {
            return std::make_unique<FeedWatch>(confirmed, read, *after);
          }
          return std::make_unique<StreamReadCommand>(confirmed, read);
        }
        const auto ids = key_args(command).subspan(read.first_id);
        const bool waits =
            read.block_ms && std::all_of(ids.begin(), ids.end(), [](auto id) { return id == ">"; });
        return waits ? std::make_unique<GroupReadCommand>(command, read) : nullptr;
      });
}

std::size_t stream_supply(Partition& partition, const WaitSource& source, std::size_t limit) {
  const auto& table = partition.machine().table();
  if (source.kind == WaitSource::Kind::kStream) {
    const auto seen = kv::parse_stream_id(source.detail);
    const bool has_reply = seen && (kv::has_entries_after(table, source.key, *seen) ||
                                    kv::has_feed_gap(table, source.key, {*seen, source.detail},
                                                     kv::FeedReader::kConfirmed));
    return has_reply ? limit : 0;
  }
  if (kv::group_state(table, source.key, source.detail) == kv::GroupState::kCaughtUp) {
    return 0;
  }
  const auto stream = kv::stream_at(table, source.key);
  const auto group = stream ? stream->group(source.detail) : std::nullopt;
  if (!stream || !group || limit == 1) {
    return limit;
  }
  // Counting needs the same chunk as this read.
  const auto last = kv::format_stream_id(group->last_delivered);
  const auto next = make_call(Call::xread, {"COUNT", "1", "STREAMS", source.key, last});
  if (!partition.cold().fetch_values(next, ConnId())) {
    return 1;  // at least; waiting for chunks could last for ever if they are evicted in turn
  }
  return stream->entries_after(group->last_delivered).size();
}

}  // namespace kvorum::node
