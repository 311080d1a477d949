// What one node has for another: frames in the order given, but for urgent ones, which go ahead of
// those that nothing was sent of yet.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

#include "base/bytes.h"
#include "model/entry.h"
#include "net/out_buffer.h"
#include "wire/peer.h"

namespace kvorum::net {

class PeerQueue {
 public:
  // Where to append the next frame, whole, before anything else is called.
  Bytes& place(bool urgent) {
    if (later_.empty() && urgent_.empty() && now_.unsent() < kChunkBytes) {
      return now_.bytes();
    }
    if (urgent) {
      return urgent_;
    }
    if (later_.empty() || later_.back().frames.size() >= kChunkBytes) {
      add_chunk();
    }
    return later_.back().frames;
  }

  // Queues a payload that is sent in parts, without a copy. Returns where to append
  // the frame that owns it.
  Bytes& place_after(SharedBytes payload) {
    add_chunk();
    full_bytes_ += payload->size();
    if (exempt_bytes_ == 0 && payload->size() > kMaxEntryBytes) {
      exempt_bytes_ = payload->size();
      later_.back().is_exempt = true;
    }
    later_.back().rest = *payload;
    later_.back().payload = std::move(payload);
    return later_.back().frames;
  }

  std::size_t unsent() const {
    return now_.unsent() + urgent_.size() + full_bytes_ +
           (later_.empty() ? 0 : later_.back().frames.size());
  }

  // Without one very long payload, such as a large transaction, which alone could fill the queue.
  std::size_t backlog() const { return unsent() - exempt_bytes_; }

  // Sends what the socket takes at once, but not much more than kTurnBytes: the rest of the node
  // waits meanwhile. kSome: go on when the socket takes more.
  // With a `step`, it sends about that much at most.
  OutBuffer::Sent send(int socket, TlsStream* tls, std::size_t step = SIZE_MAX) {
    for (const auto until = sent_bytes_ + std::min(step, kTurnBytes); sent_bytes_ < until;) {
      const auto sent = part_bytes_ > 0 && now_.unsent() <= step ? send_part(socket, tls, step)
                                                                 : send_frames(socket, tls, step);
      if (sent != OutBuffer::Sent::kAll || !take_next()) {
        return sent;
      }
    }
    return OutBuffer::Sent::kSome;
  }
  // Another one for each chunk: some short frames, or one long one.
  std::size_t chunk() const { return chunk_; }
  std::size_t sent_bytes() const { return sent_bytes_; }

  void clear() {
    now_.clear();
    urgent_.clear();
    later_.clear();
    full_bytes_ = exempt_bytes_ = part_bytes_ = 0;
  }

 private:
  static constexpr std::size_t kChunkBytes = std::size_t{64} << 10;
  static constexpr std::size_t kTurnBytes = 2 * wire::kPartBytes;
  static constexpr std::size_t kKept = std::size_t{4} << 20;

  struct Chunk {
    SharedBytes payload;  // goes before the frames
    ByteView rest;        // of the payload
    Bytes frames;
    bool is_exempt = false;  // its payload, from backlog()
  };

  void add_chunk() {
    full_bytes_ += later_.empty() ? 0 : later_.back().frames.size();
    later_.emplace_back();
  }

  Bytes take_frames() {
    auto frames = std::move(later_.front().frames);
    later_.pop_front();
    full_bytes_ -= later_.empty() ? 0 : frames.size();
    return frames;
  }

  // Refills now_, which is empty. Returns false if nothing waits.
  bool take_next() {
    if (!later_.empty() && later_.front().payload != nullptr) {
      begin_part();
      return true;
    }
    ++chunk_;
    if (!urgent_.empty()) {
      now_.bytes() = std::exchange(urgent_, {});
    } else if (!later_.empty()) {
      now_.bytes() = take_frames();
    }
    return now_.unsent() > 0;
  }

  void begin_part() {
    const auto& first = later_.front();
    chunk_ += first.rest.size() == first.payload->size() ? 1 : 0;
    // A short remainder is not worth a system call of its own.
    part_bytes_ =
        first.rest.size() < wire::kPartBytes + kChunkBytes ? first.rest.size() : wire::kPartBytes;
    now_.bytes().append(std::exchange(urgent_, {}));
    wire::encode_part_head(first.rest.substr(0, part_bytes_), first.payload->size(), now_.bytes());
  }

  OutBuffer::Sent send_frames(int socket, TlsStream* tls, std::size_t step) {
    const auto waited = now_.unsent();
    const auto sent = now_.send(socket, tls, step);
    sent_bytes_ += waited - now_.unsent();
    return sent;
  }

  // The chunk's frames follow its last part directly.
  OutBuffer::Sent send_part(int socket, TlsStream* tls, std::size_t step) {
    auto& first = later_.front();
    const auto part = first.rest.substr(0, std::min(part_bytes_, step));
    const auto frames =
        part.size() == first.rest.size() ? ByteView(first.frames).substr(0, step) : ByteView();
    const auto count = send_some(socket, tls, Pieces{now_.rest(), part, frames});
    if (!count) {
      return OutBuffer::Sent::kBroken;
    }
    sent_bytes_ += *count;
    const auto behind_head = now_.consume(*count);
    const auto of_part = std::min(behind_head, part_bytes_);
    first.rest.remove_prefix(of_part);
    part_bytes_ -= of_part;
    full_bytes_ -= of_part;
    exempt_bytes_ -= first.is_exempt ? of_part : 0;
    if (first.rest.empty()) {
      now_.bytes().append(take_frames(), behind_head - of_part);
    }
    return part_bytes_ + now_.unsent() > 0 ? OutBuffer::Sent::kSome : OutBuffer::Sent::kAll;
  }

  OutBuffer now_{kKept};
  std::size_t part_bytes_ = 0;  // of the first chunk's payload, which follow now_
  Bytes urgent_;
  std::deque<Chunk> later_;     // chunks; frames are added to the last one until it is full
  std::size_t full_bytes_ = 0;  // of the others, and of all payloads
  std::size_t exempt_bytes_ = 0;
  std::size_t chunk_ = 0;
  std::size_t sent_bytes_ = 0;
};

}  // namespace kvorum::net
