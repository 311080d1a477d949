#include "importer/source/stream_spool.h"

#include <algorithm>
#include <utility>

namespace kvorum::app::importer {
namespace {

constexpr std::uint64_t kSpoolReadBytes = std::uint64_t{1} << 20;
constexpr auto kAcknowledgeInterval = 100ms;
constexpr Duration kFirstReconnectPause = 100ms;
constexpr Duration kLongestReconnectPause = 2s;
constexpr auto kReconnectTime = std::chrono::minutes(10);  // a restarted server loads its data
constexpr std::size_t kMaxSpoolEvents = 100;

}  // namespace

StreamSpool::StreamSpool(ReplicaLink link, TempFile file, Locate locate)
    : link_(std::move(link)),
      locate_(std::move(locate)),
      file_(std::move(file)),
      first_(link_.start().offset),
      read_(first_),
      received_(link_.start()),
      thread_([this](const std::stop_token& stop) {
        if (auto received = run(stop); !received) {
          const std::lock_guard lock(mutex_);
          error_ = std::move(received.error());
        }
      }) {}

Result<void> StreamSpool::run(const std::stop_token& stop) {
  while (state_ == State::kConnected) {
    const auto reason = receive_until_broken(stop);
    if (!reason || stop.stop_requested()) {
      return reason.transform([](const auto&) {});
    }
    set_state(State::kReconnecting, fmt::format("Reconnecting, because {}", *reason));
    if (auto resumed = retry_resume(stop); !resumed) {
      return resumed;
    }
  }
  return {};
}

void StreamSpool::set_state(State state, std::string event) {
  const std::lock_guard lock(mutex_);
  state_ = state;
  if (events_.size() < kMaxSpoolEvents) {
    events_.push_back(std::move(event));
  }
}

// Returns why the connection is of no further use. An error is one of the disk.
Result<std::string> StreamSpool::receive_until_broken(const std::stop_token& stop) {
  std::chrono::steady_clock::time_point acknowledged_at;
  must_reconnect_ = false;
  while (!stop.stop_requested() && !must_reconnect_) {
    const auto bytes = link_.receive();
    if (!bytes) {
      return bytes.error().detail;
    }
    if (const auto stored = file_->append(*bytes); !stored) {
      return std::unexpected(stored.error());
    }
    std::unique_lock lock(mutex_);
    received_.offset += bytes->size();
    const std::uint64_t applied = snapshot_ ? 0 : applied_.load();
    lock.unlock();
    if (const auto now = std::chrono::steady_clock::now();
        now - acknowledged_at >= kAcknowledgeInterval) {
      acknowledged_at = now;
      // receive() reports a failure, after the last bytes.
      static_cast<void>(link_.acknowledge(applied));
    }
  }
  return link_.address() + " is no longer the primary";
}

Result<void> StreamSpool::retry_resume(const std::stop_token& stop) {
  const auto give_up_at = std::chrono::steady_clock::now() + kReconnectTime;
  std::string reported;
  for (auto pause = kFirstReconnectPause;; pause = std::min(2 * pause, kLongestReconnectPause)) {
    std::unique_lock lock(mutex_);
    stopped_.wait_for(lock, stop, pause, [] { return false; });
    lock.unlock();
    auto resumed = stop.stop_requested() ? fail(ErrorCode::kIo, "cancelled") : resume(stop);
    if (resumed || stop.stop_requested() || resumed.error().code == kOtherHistory) {
      return resumed;
    }
    const auto& reason = resumed.error().detail;
    if (std::chrono::steady_clock::now() > give_up_at) {
      return fail(ErrorCode::kIo, "the source was unavailable for {} minutes: {}",
                  kReconnectTime.count(), reason);
    }
    if (std::exchange(reported, reason) != reason) {
      set_state(State::kReconnecting, "Still reconnecting: " + reason);
    }
  }
}

Result<void> StreamSpool::resume(const std::stop_token& stop) {
  const auto server = locate_();
  if (server && !*server) {
    set_state(State::kEnded, fmt::format("The shard of {} has no slots left", link_.address()));
    return {};
  }
  const auto on_progress = [&stop](std::uint64_t, std::uint64_t) {
    return stop.stop_requested() ? fail(ErrorCode::kIo, "cancelled") : Result<void>();
  };
  auto link = server.and_then([](const auto& found) { return ReplicaLink::open(*found); });
  auto snapshot =
      link.and_then([&](ReplicaLink& open) { return open.resume(received_, on_progress); });
  auto file = snapshot
                  .and_then([&](const std::optional<Snapshot>& full) {
                    return full ? check_history(**server, received_) : Result<void>();
                  })
                  .and_then([] { return TempFile::create(); });
  if (!file) {
    return std::unexpected(file.error());
  }
  link_ = std::move(*link);
  const bool is_full = snapshot->has_value();
  {
    const std::lock_guard lock(mutex_);
    received_ = link_.start();
    if (is_full) {
      snapshot_ = std::make_unique<Snapshot>(std::move(**snapshot));
      file_.emplace(std::move(*file));
      first_ = read_ = received_.offset;
    }
  }
  set_state(State::kConnected,
            fmt::format("Reconnected to {}, which {}", link_.address(),
                        is_full ? "sent a new snapshot" : "continues its stream"));
  return {};
}

Result<StreamSpool::Piece> StreamSpool::read() {
  const std::lock_guard lock(mutex_);
  if (error_ && received_.offset == read_ && !snapshot_) {
    return std::unexpected(*error_);
  }
  const auto count = snapshot_ ? 0 : std::min(received_.offset - read_, kSpoolReadBytes);
  applied_ = snapshot_ ? 0 : applied_.load();
  return file_->consume(read_ - first_, count).transform([&](Bytes bytes) {
    read_ += count;
    return Piece{.snapshot = std::move(snapshot_),
                 .bytes = std::move(bytes),
                 .end = {received_.id, read_},
                 .unread_bytes = received_.offset - read_,
                 .state = state_,
                 .events = std::exchange(events_, {})};
  });
}

}  // namespace kvorum::app::importer
