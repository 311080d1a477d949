// The unread bytes of a stream. Bytes are borrowed where they were received, and copied only when a
// message is cut in two.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"

namespace kvorum::wire {

class StreamBuffer {
 public:
  static constexpr std::size_t kKeptCapacity = 4096;  // an idle connection holds no more than this
  // Once so much of a value has arrived, room for all of it is allocated at once.
  static constexpr std::size_t kTrustedBytes = std::size_t{1} << 20;

  StreamBuffer() = default;
  StreamBuffer(const StreamBuffer&) = delete;
  StreamBuffer& operator=(const StreamBuffer&) = delete;

  // Appends bytes, borrowed until keep(). What came before was consumed or kept.
  void feed(ByteView bytes) {
    CHECK(!borrowed_);
    if (rest_.empty()) {
      release();
      rest_ = bytes;
      borrowed_ = true;
      return;
    }
    own_.erase(0, own_.size() - rest_.size());
    if (expected_ > own_.capacity()) {
      own_.reserve(expected_ + std::min(expected_, kReadAhead));
    }
    expected_ = 0;
    own_.append(bytes);
    rest_ = own_;
  }

  // Ends the borrowing: copies what is left of it.
  void keep() {
    if (borrowed_) {
      own_.assign(rest_);
      rest_ = own_;
      borrowed_ = false;
    }
    if (rest_.empty()) {
      release();
    } else if (own_.size() - rest_.size() > std::max(rest_.size(), kMaxConsumedBytes)) {
      Bytes(rest_).swap(own_);
      rest_ = own_;
    }
  }

  // Forgets everything; a new stream begins.
  void clear() {
    borrowed_ = false;
    release();
  }

  // The message that rest() begins with has so many bytes: they are kept without growing in steps.
  void expect(std::size_t bytes) { expected_ = bytes; }

  std::size_t capacity() const { return own_.capacity(); }
  // The capacity that it takes to complete a message of at least so many bytes.
  std::size_t capacity_for(std::size_t bytes) const {
    const auto wanted = bytes + std::min(bytes, kReadAhead);
    return wanted <= capacity() ? capacity() : std::max(wanted, 2 * capacity());
  }

  ByteView rest() const { return rest_; }
  void consume(std::size_t count) { rest_.remove_prefix(count); }

 private:
  // The read that completes a message may bring the beginning of the next ones.
  static constexpr std::size_t kReadAhead = std::size_t{256} << 10;
  // The start of the next message does not keep the buffer of a longer one.
  static constexpr std::size_t kMaxConsumedBytes = std::size_t{64} << 10;

  void release() {
    rest_ = {};
    expected_ = 0;
    if (own_.capacity() > kKeptCapacity) {
      Bytes().swap(own_);
    } else {
      own_.clear();
    }
  }

  Bytes own_;
  ByteView rest_;  // a suffix of own_, or of the borrowed bytes
  bool borrowed_ = false;
  std::size_t expected_ = 0;
};

}  // namespace kvorum::wire
