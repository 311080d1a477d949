#include "node/base/resources/work_memory.h"

#include <algorithm>

#include "base/check.h"

namespace kvorum::node {

WorkMemory::~WorkMemory() {
  for (const auto* items : {&holders_, &waiters_}) {
    for (Item* item : *items) {
      item->state_ = Item::State::kIdle;
    }
  }
}

std::size_t WorkMemory::transfer_limit() const {
  return std::clamp(limit_ - std::min(limit_, charged_), limit_ / 8, limit_ / 2);
}

bool WorkMemory::drain(Instant now) {
  if (std::exchange(has_progressed_, false)) {
    progressed_at_ = now;
  }
  if (waiters_.empty()) {
    return false;
  }
  check_invariants();
  bool has_woken = false;
  for (Item* item : waiters_) {
    if (!item->is_woken() && (item->may_take_overdraft() || item->fits(item->bytes_))) {
      item->state_ = Item::State::kWoken;
      has_woken = true;
      if (item->wake_) {
        item->wake_();
      }
    }
  }
  return has_woken;
}

void WorkMemory::check_invariants() const {
  std::size_t charged = 0;
  for (const Item* item : holders_) {
    charged += item->charged_;
  }
  CHECK(charged == charged_, "work memory differs from what its items hold");
  for (const Item* item : {overdrawn_, overdrawn_fetch_}) {
    CHECK(item == nullptr || item->holds(), "an overdraft belongs to an item that holds nothing");
  }
  CHECK(std::ranges::all_of(run_queue_, &Item::holds), "an item in the run queue holds nothing");
}

bool WorkMemory::Item::admit(std::size_t bytes) {
  ticket_ = ticket_ != 0 ? ticket_ : ++memory_.last_ticket_;
  if (overdraft() == this || (holds() && bytes <= bytes_) || fits(bytes)) {
    hold(bytes);
    return true;
  }
  if (may_take_overdraft()) {
    hold(bytes);
    overdraft() = this;
    note_progress();
    return true;
  }
  if (!waits()) {
    pause();
    auto& waiters = memory_.waiters_;
    waiters.insert(std::ranges::upper_bound(waiters, ticket_, {}, &Item::ticket_), this);
  }
  state_ = State::kWaiting;
  bytes_ = bytes;
  return false;
}

void WorkMemory::Item::charge(std::size_t bytes) {
  const bool is_reserved = holds() && bytes <= bytes_;
  hold(bytes);
  if (!is_reserved && kind_ != Kind::kFetch && memory_.overdrawn_ == nullptr && !fits(bytes)) {
    memory_.overdrawn_ = this;
    note_progress();
  }
  memory_.charged_ += bytes - std::exchange(charged_, bytes);
}

bool WorkMemory::Item::may_run() {
  if (charged_ <= memory_.small_write_bytes() || fits(charged_)) {
    return true;
  }
  auto& queue = memory_.run_queue_;
  if (std::ranges::find(queue, this) == queue.end()) {
    queue.push_back(this);
  }
  memory_.held_back_ += queue.front() == this ? 0U : 1U;
  return queue.front() == this;
}

bool WorkMemory::Item::fits(std::size_t bytes) const {
  if (bytes <= memory_.small_bytes_) {
    return true;
  }
  const auto shared = memory_.shared_bytes_;
  const Item* const overdrawn = memory_.overdrawn_;
  std::size_t others = 0;
  std::size_t commands = 0;
  for (const Item* item : memory_.holders_) {
    if (item != this && item != overdrawn) {
      others += item->bytes_;
      commands += item->kind_ == Kind::kCommand ? item->bytes_ : 0;
    }
  }
  // A script may keep the overdraft for minutes, so one command may use what it leaves of it.
  if (kind_ == Kind::kCommand && commands == 0 && overdrawn != nullptr &&
      overdrawn->kind_ == Kind::kScript &&
      (overdrawn->bytes_ <= shared || overdrawn->bytes_ + bytes <= memory_.limits_.command_bytes)) {
    return true;
  }
  // Beyond this, finished replies would get their clients disconnected.
  if (kind_ == Kind::kCommand && commands + bytes > memory_.limits_.client_bytes / 2) {
    return false;
  }
  // One database's backlog must leave some room for the others.
  return std::min(memory_.unqueued_bytes(), shared / 2) + others + bytes <= shared;
}

bool WorkMemory::Item::may_take_overdraft() const {
  if (overdraft() != nullptr) {
    return false;
  }
  const auto oldest = std::ranges::find_if(
      memory_.waiters_, [this](const Item* item) { return &item->overdraft() == &overdraft(); });
  return oldest == memory_.waiters_.end() || (*oldest)->ticket_ >= ticket_;
}

// Another item that was charged with more than all may share, while this one had the overdraft.
WorkMemory::Item* WorkMemory::Item::overdrawing_holder() const {
  const auto found = std::ranges::find_if(memory_.holders_, [this](const Item* item) {
    return item != this && item->kind_ != Kind::kFetch &&
           item->charged_ > std::max(memory_.shared_bytes_, memory_.small_bytes_);
  });
  return found != memory_.holders_.end() ? *found : nullptr;
}

void WorkMemory::Item::hold(std::size_t bytes) {
  if (!holds()) {
    pause();
    state_ = State::kHolding;
    memory_.holders_.push_back(this);
  }
  bytes_ = std::max(bytes_, bytes);
}

void WorkMemory::Item::leave() {
  if (holds()) {
    memory_.charged_ -= charged_;
    step_aside();
    if (overdraft() == this) {
      overdraft() = kind_ == Kind::kFetch ? nullptr : overdrawing_holder();
    }
  }
  std::erase(holds() ? memory_.holders_ : memory_.waiters_, this);
  bytes_ = charged_ = 0;
  state_ = State::kIdle;
}

}  // namespace kvorum::node
