#include "dynamo/timers.h"

#include <algorithm>

#include "dynamo/self.h"

namespace kvorum::dynamo {

std::uint64_t Timers::set() {
  set_for(new_id());
  return last_id_;
}

// All of these have the same time to live, so the queue is in order.
void Timers::set_for(std::uint64_t id) {
  late_.push_back({self_.now.mono + self_.options.request_timeout, id});
}

std::uint64_t Timers::set(Instant deadline) {
  add_late_read(new_id(), deadline);
  return last_id_;
}

bool Timers::set_again(std::uint64_t id, Instant deadline) {
  if (deadline <= self_.now.mono) {
    return false;
  }
  add_late_read(id, deadline);
  return true;
}

bool Timers::is_slow(Instant sent) const {
  return self_.now.mono - sent >= self_.options.request_timeout / 8;
}

// They come nearly in order: this is near the end.
void Timers::add_late_read(std::uint64_t id, Instant deadline) {
  const auto place = std::upper_bound(late_reads_.begin(), late_reads_.end(), deadline,
                                      [](Instant at, const Timer& timer) { return at < timer.at; });
  late_reads_.insert(place, {deadline, id});
}

void Timers::hedge(std::uint64_t id) {
  hedges_.push_back({self_.now.mono + self_.options.request_timeout / 4, id});
}

// No longer than the usual wait, so that the queue stays in order.
void Timers::hedge(std::uint64_t id, Duration wait) {
  const Instant at = self_.now.mono + std::min(wait, self_.options.request_timeout / 4);
  hedges_.insert(std::ranges::upper_bound(hedges_, at, {}, &Timer::at), {at, id});
}

std::optional<std::uint64_t> Timers::take(std::deque<Timer>& timers) const {
  if (timers.empty() || timers.front().at > self_.now.mono) {
    return std::nullopt;
  }
  const auto id = timers.front().id;
  timers.pop_front();
  return id;
}

std::optional<std::uint64_t> Timers::take_hedge() { return take(hedges_); }

std::optional<std::uint64_t> Timers::take_late() {
  const auto id = take(late_);
  return id ? id : take(late_reads_);
}

Instant Timers::wake_at() const {
  Instant wake = Instant::max();
  for (const auto* timers : {&late_, &late_reads_, &hedges_}) {
    wake = timers->empty() ? wake : std::min(wake, timers->front().at);
  }
  return wake;
}

}  // namespace kvorum::dynamo
