// The unread bytes of a stream. Bytes are borrowed where they were received, and copied only when a
// message is cut in two. The rest of a long message can be received in place.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"

namespace kvorum::wire {

class StreamBuffer {
 public:
  static constexpr std::size_t kKeptCapacity = 4096;  // an idle connection holds no more than this
  // Once so much of a value has arrived, room for all of it is allocated at once.
  static constexpr std::size_t kTrustedBytes = std::size_t{1} << 20;
  // From this size, a message is worth a read of its own, which saves a copy.
  static constexpr std::size_t kLongBytes = std::size_t{32} << 10;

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
    if (spare().empty() || bytes.data() != spare().data()) {
      reserve(rest_.size() + bytes.size());
      bytes.copy(spare().data(), bytes.size());
    }
    rest_ = {rest_.data(), rest_.size() + bytes.size()};
  }

  // Where the next bytes of a long message should be received, so that feed() need not copy them.
  // Empty if none is expected. Call it after keep(), and nothing else before that feed().
  std::span<char> room() {
    if (expected_ < kLongBytes || rest_.empty() || rest_.size() >= expected_) {
      return {};
    }
    CHECK(!borrowed_);
    reserve(expected_);
    return spare().first(
        std::min({spare().size(), expected_ - rest_.size() + kNextHeadBytes, kMaxRoomBytes}));
  }

  // Ends the borrowing: copies what is left of it.
  void keep() {
    const bool was_borrowed = std::exchange(borrowed_, false);
    if (rest_.empty()) {
      release();
    } else if (was_borrowed) {
      move_to(rest_.size() >= kLongBytes && expected_ > rest_.size() ? with_read_ahead(expected_)
                                                                     : grown(rest_.size()));
    } else if (consumed() > std::max(rest_.size(), kMaxConsumedBytes) &&
               capacity_ > 2 * with_read_ahead(expected_)) {
      move_to(rest_.size());
    }
  }

  // Forgets everything; a new stream begins.
  void clear() {
    borrowed_ = false;
    release();
  }

  // The message that rest() begins with has so many bytes: they are kept without growing in steps.
  void expect(std::size_t bytes) { expected_ = bytes; }

  std::size_t capacity() const { return capacity_; }
  // The capacity that it takes to complete a message of at least so many bytes.
  std::size_t capacity_for(std::size_t bytes) const { return grown(with_read_ahead(bytes)); }

  ByteView rest() const { return rest_; }
  void consume(std::size_t count) {
    rest_.remove_prefix(count);
    expected_ = 0;
  }

 private:
  // The read that completes a message may bring the beginning of the next ones.
  static constexpr std::size_t kReadAhead = std::size_t{256} << 10;
  // The start of the next message does not keep the buffer of a longer one.
  static constexpr std::size_t kMaxConsumedBytes = std::size_t{64} << 10;
  // room() reaches this far into the next message, to learn its size.
  static constexpr std::size_t kNextHeadBytes = 1024;
  static constexpr std::size_t kMaxRoomBytes = std::size_t{512} << 10;

  static std::size_t with_read_ahead(std::size_t bytes) {
    return bytes + std::min(bytes, kReadAhead);
  }
  std::size_t grown(std::size_t bytes) const {
    return bytes <= capacity_ ? capacity_ : std::max(bytes, 2 * capacity_);
  }
  // Before and behind rest_, which must be in own_.
  std::size_t consumed() const { return static_cast<std::size_t>(rest_.data() - own_.get()); }
  std::span<char> spare() {
    return std::span(own_.get(), capacity_).subspan(consumed() + rest_.size());
  }

  void reserve(std::size_t bytes) {
    move_to(grown(expected_ > capacity_ ? std::max(bytes, with_read_ahead(expected_)) : bytes));
  }

  // Moves rest_ to the start of a buffer of this capacity.
  void move_to(std::size_t capacity) {
    std::unique_ptr<char[]> old;
    if (std::exchange(capacity_, capacity) != capacity) {
      old = std::exchange(own_, std::make_unique_for_overwrite<char[]>(capacity));
    }
    if (rest_.data() != own_.get()) {
      std::memmove(own_.get(), rest_.data(), rest_.size());
      rest_ = {own_.get(), rest_.size()};
    }
  }

  void release() {
    rest_ = {};
    expected_ = 0;
    if (capacity_ > kKeptCapacity) {
      own_.reset();
      capacity_ = 0;
    }
  }

  std::unique_ptr<char[]> own_;  // a string would fill room() with zeros
  std::size_t capacity_ = 0;
  ByteView rest_;  // in own_, or a suffix of the borrowed bytes
  bool borrowed_ = false;
  std::size_t expected_ = 0;
};

}  // namespace kvorum::wire
