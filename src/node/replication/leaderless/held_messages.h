// Records from other replicas that wait while the disk is behind. Hints and anti-entropy send their
// next ones only after an acknowledgement, so they slow down. What does not fit counts as lost.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <utility>

#include "base/time.h"
#include "dynamo/message.h"

namespace kvorum::node {

class HeldMessages {
 public:
  HeldMessages(std::size_t max_bytes, Duration timeout)
      : max_bytes_(max_bytes), timeout_(timeout) {}

  static bool may_wait(const dynamo::Message& message) {
    return !message.rows.empty() && (message.type == dynamo::MessageType::kRows ||
                                     message.type == dynamo::MessageType::kPrintsDone);
  }
  bool empty() const { return held_.empty(); }
  std::size_t bytes() const { return bytes_; }

  void add(dynamo::Message message, Instant now) {
    if (bytes_ < max_bytes_) {
      bytes_ += held_bytes(message);
      held_.emplace_back(now + timeout_, std::move(message));
    }
  }
  // The oldest one that has not timed out.
  std::optional<dynamo::Message> take(Instant now) {
    while (!held_.empty()) {
      auto [deadline, message] = std::move(held_.front());
      held_.pop_front();
      bytes_ -= held_bytes(message);
      if (now < deadline) {
        return std::move(message);
      }
    }
    return std::nullopt;
  }

 private:
  static std::size_t held_bytes(const dynamo::Message& message) {
    return sizeof(message) + message.rows.bytes().size();
  }

  const std::size_t max_bytes_;
  const Duration timeout_;
  std::size_t bytes_ = 0;
  std::deque<std::pair<Instant, dynamo::Message>> held_;
};

}  // namespace kvorum::node
