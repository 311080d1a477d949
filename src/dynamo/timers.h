// Numbers of requests and messages, and when their time is up.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "base/time.h"

namespace kvorum::dynamo {

struct Self;

class Timers {
 public:
  Timers(const Self& self, std::uint64_t first) : self_(self), last_id_(first) {}

  std::uint64_t new_id() { return ++last_id_; }  // of what has no timer here
  std::uint64_t set();                           // a new number, with the time of a request
  std::uint64_t set(Instant deadline);           // ... of a read that waits since some time ago
  void set_for(std::uint64_t id);                // a number of another kind
  // For a request whose timer has run out. False if its deadline has not moved since it was set.
  bool set_again(std::uint64_t id, Instant deadline);
  // Whether a request that was sent then has had half of the time until its hedge.
  bool is_slow(Instant sent) const;
  void hedge(std::uint64_t id);  // asks everybody, if the answer takes long
  void hedge(std::uint64_t id, Duration wait);

  // The next one whose time has come.
  std::optional<std::uint64_t> take_hedge();
  std::optional<std::uint64_t> take_late();
  // Of what is done by now, which is nearly all: else each of them would wake us when its time
  // comes.
  template <class IsOpen>
  void forget(const IsOpen& is_open) {
    for (auto* timers : {&hedges_, &late_, &late_reads_}) {
      while (!timers->empty() && !is_open(timers->front().id)) {
        timers->pop_front();
      }
    }
  }
  Instant wake_at() const;

 private:
  struct Timer {
    Instant at;
    std::uint64_t id = 0;
  };
  void add_late_read(std::uint64_t id, Instant deadline);
  std::optional<std::uint64_t> take(std::deque<Timer>& timers) const;

  const Self& self_;
  std::uint64_t last_id_;
  std::deque<Timer> late_;
  std::deque<Timer> late_reads_;  // that did not begin when their timer was set
  std::deque<Timer> hedges_;
};

}  // namespace kvorum::dynamo
