// The frames that wait for one link, and the order in which they leave. It does no I/O, so the
// server and the simulator share it.
//
// Frames leave by priority, and those of one stream in order. Long and bulk frames leave in pieces,
// as the DeliveryWindow allows. The oldest of them gets an eighth of a saturated link.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "model/cluster/link_state.h"
#include "wire/delivery_window.h"
#include "wire/route.h"

namespace kvorum::wire {

class SendQueue {
 public:
  static constexpr std::size_t kBatchBytes = std::size_t{64} << 10;  // of short frames

  // What leaves next, in the order of the fields.
  struct Piece {
    SharedBytes payload = nullptr;
    ByteView part = {};      // of the payload
    Bytes frames = {};       // whole ones; with a part, only behind the last one
    bool is_marked = false;  // call on_answer() once it has arrived
  };

  // Drops all frames, for a new connection.
  void reset();

  // `encode` appends one frame to its argument, or returns false. A `payload` is sent in parts
  // before that frame, without a copy.
  template <class Encode>
  bool add(Route route, const Encode& encode, SharedBytes payload = nullptr) {
    Bytes own;
    const bool is_held = payload != nullptr || holds(route);
    auto& out = is_held ? own : batch_for(route.priority);
    const auto before = out.size();
    if (!encode(out)) {
      return false;
    }
    bytes_ += out.size() - before;
    if (is_held) {
      hold(route, std::move(own), std::move(payload));
    }
    return true;
  }
  // Whether such a frame would be the next to leave, and could therefore skip the queue.
  bool is_next(Route route) const { return urgent_.empty() && short_.empty() && !holds(route); }

  // Empty if nothing waits, or if the window is closed.
  std::optional<Piece> take(Instant now);
  // Returns false if no mark was unanswered.
  bool on_answer(bool is_peer_late, Instant now);

  DeliveryWindow& window() { return window_; }
  std::size_t bytes() const { return bytes_; }
  // Without one very long payload, such as a large transaction, which alone could fill the queue.
  std::size_t backlog() const;
  // The same for all parts of a payload, and for what leaves between them.
  std::uint64_t frame_number() const { return frame_number_; }
  bool is_in_payload() const { return in_payload_.has_value(); }
  // Whether a long frame of that size leaves whole, rather than wait for the payload in progress.
  bool may_pass_whole(std::size_t bytes) const;
  // Whether long frames have yet to arrive, and the receiver is still answering.
  bool is_delivering(Instant now) const;
  LinkState state() const;

 private:
  struct Batch {
    std::uint64_t number = 0;  // it is older than the frames with higher ones
    Bytes frames;
  };
  struct Held {
    std::uint64_t number = 0;
    Priority priority = Priority::kShort;
    SharedBytes payload;
    ByteView rest;  // of the payload
    Bytes frame;

    std::size_t bytes() const { return rest.size() + frame.size(); }
  };
  using Streams = std::map<std::uint64_t, std::deque<Held>>;

  static std::uint64_t stream_of(Route route);
  bool holds(Route route) const {
    return route.priority > Priority::kShort ||
           (route.priority == Priority::kShort && !streams_.empty() &&
            streams_.contains(stream_of(route)));
  }
  Bytes& batch_for(Priority priority);
  void hold(Route route, Bytes frame, SharedBytes payload);
  bool needs_parts(const Held& held) const;
  bool may_leave(const Streams::value_type& stream) const;
  Piece take_frames(Bytes frames);
  Piece take_held(Streams::iterator stream, Instant now);
  void wrap(Held& held);

  Bytes urgent_;
  std::deque<Batch> short_;
  Streams
      streams_;  // those with long or bulk frames, and the short ones behind them; none is empty
  std::optional<std::uint64_t> in_payload_;  // a stream; the receiver joins one payload at a time
  std::uint64_t last_number_ = 0;
  std::uint64_t frame_number_ = 0;
  std::size_t bytes_ = 0;
  std::size_t overtaken_bytes_ = 0;  // have left since the last piece of the oldest held frame
  std::size_t long_marks_ = 0;       // unanswered ones, up to the last of a long frame
  Instant answered_at_;              // or when the first unanswered mark was sent
  DeliveryWindow window_;
  LinkState state_;
};

}  // namespace kvorum::wire
