// Writes what a wire::SendQueue releases to a socket.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/bytes.h"
#include "net/out_buffer.h"
#include "net/peers/shared_payloads.h"
#include "wire/peer.h"
#include "wire/send_queue.h"

namespace kvorum::net {

class PeerQueue {
 public:
  explicit PeerQueue(SharedPayloads& payloads) : payloads_(payloads) {}

  // See wire::SendQueue::add().
  template <class Encode>
  bool add(wire::Route route, const Encode& encode, SharedBytes payload = nullptr) {
    if (payload == nullptr && piece_.part.empty() && now_.unsent() < wire::SendQueue::kBatchBytes &&
        waiting_.is_next(route)) {
      return encode(now_.bytes());
    }
    return waiting_.add(route, encode, std::move(payload));
  }

  std::size_t unsent() const { return begun() + waiting_.bytes(); }
  std::size_t backlog() const { return begun() + waiting_.backlog(); }

  // Sends what the socket takes at once, but not much more than kTurnBytes: the rest of the node
  // waits meanwhile. kSome: go on when the socket takes more. kAll: what is left waits for the
  // window. With a `step`, it sends about that much at most.
  OutBuffer::Sent send(int socket, TlsStream* tls, Instant now, std::size_t step = SIZE_MAX) {
    for (const auto until = sent_bytes_ + std::min(step, kTurnBytes); sent_bytes_ < until;) {
      const auto sent = !piece_.part.empty() && now_.unsent() <= step
                            ? send_part(socket, tls, step)
                            : send_frames(socket, tls, step);
      if (sent != OutBuffer::Sent::kAll || !take_next(now)) {
        return sent;
      }
    }
    return OutBuffer::Sent::kSome;
  }
  std::size_t sent_bytes() const { return sent_bytes_; }
  wire::SendQueue& waiting() { return waiting_; }
  const wire::SendQueue& waiting() const { return waiting_; }

  void clear() {
    now_.clear();
    piece_ = {};
    waiting_.reset();
  }

 private:
  static constexpr std::size_t kTurnBytes = 2 * wire::kPartBytes;
  static constexpr std::size_t kKept = std::size_t{4} << 20;

  std::size_t begun() const { return now_.unsent() + piece_.part.size() + piece_.frames.size(); }

  // Refills now_, which is empty. Returns false if nothing may leave.
  bool take_next(Instant now) {
    auto next = waiting_.bytes() > 0 ? waiting_.take(now) : std::nullopt;
    if (!next) {
      return false;
    }
    piece_ = std::move(*next);
    if (piece_.is_marked) {
      wire::encode_mark(piece_.frames);
    }
    if (piece_.part.empty()) {
      now_.bytes() = std::exchange(piece_.frames, {});
    } else {
      now_.bytes() += payloads_.part_head(piece_.payload, piece_.part);
    }
    return true;
  }

  OutBuffer::Sent send_frames(int socket, TlsStream* tls, std::size_t step) {
    const auto waited = now_.unsent();
    const auto sent = now_.send(socket, tls, step);
    sent_bytes_ += waited - now_.unsent();
    return sent;
  }

  OutBuffer::Sent send_part(int socket, TlsStream* tls, std::size_t step) {
    const auto part = piece_.part.substr(0, step);
    const auto frames =
        part.size() == piece_.part.size() ? ByteView(piece_.frames).substr(0, step) : ByteView();
    const auto count = send_some(socket, tls, Pieces{now_.rest(), part, frames});
    if (!count) {
      return OutBuffer::Sent::kBroken;
    }
    sent_bytes_ += *count;
    const auto behind_head = now_.consume(*count);
    const auto of_part = std::min(behind_head, part.size());
    piece_.part.remove_prefix(of_part);
    if (piece_.part.empty()) {
      now_.bytes().append(piece_.frames, behind_head - of_part);
      piece_ = {};
    }
    return begun() > 0 ? OutBuffer::Sent::kSome : OutBuffer::Sent::kAll;
  }

  SharedPayloads& payloads_;
  OutBuffer now_{kKept};
  wire::SendQueue::Piece piece_;  // what is left of it follows now_
  wire::SendQueue waiting_;
  std::size_t sent_bytes_ = 0;
};

}  // namespace kvorum::net
