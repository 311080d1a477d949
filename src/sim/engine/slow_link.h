// The sending side of a connection with limited bandwidth: the server's own queue, and behind it
// the buffers of the socket and the network, in which nothing overtakes. What follows a lost
// segment waits until TCP has resent that.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "base/bytes.h"
#include "model/cluster/link_state.h"
#include "sim/engine/events.h"
#include "wire/send_queue.h"

namespace kvorum::sim {

class SlowLink {
 public:
  struct Hooks {
    std::function<void(Bytes frames)> pass;  // they have left the buffers
    // Calls the argument when what leaves the buffers now has arrived, unless the link breaks.
    std::function<void(std::function<void()>)> on_arrival;
    // The same for an answer that the receiver sends now.
    std::function<void(std::function<void()>)> on_return;
    // How much later so many bytes arrive because TCP resends some of them.
    std::function<Duration(std::size_t bytes)> draw_resend_delay;
    std::function<bool()> is_receiver_late;
    std::function<void(Instant since)> moving;  // for both ends
    std::function<void(const LinkState&)> report;
  };

  SlowLink(EventQueue& events, Hooks hooks) : events_(events), hooks_(std::move(hooks)) { reset(); }

  // 0: no limit. It also applies to what is waiting.
  void set_rate(std::int64_t bytes_per_second);
  // Whether packets must go through it.
  bool is_active() const { return rate_ > 0 || !is_empty(); }
  bool is_empty() const { return buffered_.empty() && delayed_.empty() && queue_.bytes() == 0; }
  // Returns false if the queue is full.
  bool send(wire::Route route, const Bytes& frames);
  // The connection has broken.
  void reset();
  // The longest time that a packet has waited in the buffers since the last call.
  Duration take_longest_wait() { return std::exchange(longest_wait_, {}); }
  // The most bulk data that has waited in the queue since the last call.
  std::uint64_t take_most_bulk() { return std::exchange(most_bulk_, 0); }

 private:
  struct Buffered {
    wire::SendQueue::Piece piece;
    std::size_t bytes = 0;
    Instant since;        // in the buffers
    Instant frame_since;  // its frame's first piece
  };

  void advance();
  void fill_buffers();
  void transmit(Buffered buffered);
  void pass_on(Buffered buffered);

  EventQueue& events_;
  Hooks hooks_;
  std::int64_t rate_ = 0;
  wire::SendQueue queue_;
  std::deque<Buffered> buffered_;
  std::size_t buffered_bytes_ = 0;
  std::deque<std::pair<Instant, Buffered>> delayed_;  // by a resend, until then
  std::uint32_t retransmits_ = 0;
  Instant first_began_;  // the transmission of the first of them
  Instant wake_at_ = Instant::max();
  std::uint64_t frame_number_ = 0;
  Instant frame_since_;
  LinkState reported_;
  Duration longest_wait_{};
  std::uint64_t most_bulk_ = 0;
};

}  // namespace kvorum::sim
