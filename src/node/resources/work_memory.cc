#include "node/resources/work_memory.h"

#include <algorithm>

namespace kvorum::node {

bool WorkMemory::Item::admit(std::size_t bytes) {
  auto& queue = memory_.queue_;
  if (!std::exchange(is_queued_, true)) {
    queue.push_back(this);
  }
  const auto next =
      std::ranges::find_if(queue, [this](const Item* one) { return one == this || one->waits_; });
  const bool fits = *next == this && memory_.used() - bytes_ + bytes <= memory_.limit_;
  waits_ = queue.front() != this && !fits && !fits_among_small(bytes);
  if (!waits_) {
    force(bytes);
  }
  return !waits_;
}

bool WorkMemory::Item::fits_among_small(std::size_t bytes) const {
  const auto small = memory_.limit_ / 8;
  auto total = bytes;
  for (const Item* item : memory_.queue_) {
    total += item != this && !item->waits_ && item->bytes_ <= small ? item->bytes_ : 0;
  }
  return bytes <= small && total <= 2 * small;
}

void WorkMemory::Item::force(std::size_t bytes) {
  if (!std::exchange(is_queued_, true)) {
    memory_.queue_.push_back(this);
  }
  waits_ = false;
  memory_.admitted_ += bytes - std::exchange(bytes_, bytes);
}

void WorkMemory::Item::leave() {
  memory_.admitted_ -= std::exchange(bytes_, 0);
  is_queued_ = waits_ = false;
  std::erase(memory_.queue_, this);
  for (const Item* item : memory_.queue_) {
    if (item->waits_ && item->wake_) {
      item->wake_();
    }
  }
}

}  // namespace kvorum::node
