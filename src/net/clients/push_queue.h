// The connections whose only new output is push messages. A message for thousands of subscribers
// takes a system call for each, so they are flushed in slices.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <utility>

namespace kvorum::net {

// It keeps `Session::has_queued_push`, so no session is in it twice.
template <class Session>
class PushQueue {
 public:
  // About 2 ms of sending. A connection costs as much as kConnectionBytes.
  static constexpr std::size_t kSliceBytes = std::size_t{1} << 20;
  static constexpr std::size_t kConnectionBytes = kSliceBytes / 128;

  // If messages arrive faster than the slices send them, their receivers would be disconnected
  // although they read. So after a further message for one that `lags`, the next slice also
  // sends as many bytes as have been added since the last one.
  void add(Session& session, std::size_t bytes, bool lags) {
    added_bytes_ += bytes;
    if (!std::exchange(session.has_queued_push, true)) {
      sessions_.push_back(session.shared_from_this());
    } else if (lags) {
      lags_ = true;
    }
  }
  bool empty() const { return sessions_.empty(); }

  // `flush` takes a session, and returns how many bytes it has sent.
  template <class Flush>
  void flush_slice(const Flush& flush) {
    const auto added = std::exchange(added_bytes_, 0);
    std::size_t extra = std::exchange(lags_, false) ? added : 0;
    for (std::size_t cost = 0; cost < kSliceBytes && !sessions_.empty();) {
      const auto session = std::move(sessions_.front());
      sessions_.pop_front();
      session->has_queued_push = false;
      const std::size_t sent = flush(*session);
      cost += extra > 0 ? 0 : kConnectionBytes + sent;
      extra -= std::min(extra, sent);
    }
  }

 private:
  std::deque<std::shared_ptr<Session>> sessions_;
  std::size_t added_bytes_ = 0;
  bool lags_ = false;
};

}  // namespace kvorum::net
