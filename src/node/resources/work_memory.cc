#include "node/resources/work_memory.h"

#include <algorithm>

namespace kvorum::node {

WorkMemory::~WorkMemory() {
  for (Item* item : queue_) {
    item->is_queued_ = false;
  }
}

std::size_t WorkMemory::transfer_limit() const {
  return std::clamp(limit_ - std::min(limit_, admitted_), limit_ / 8, limit_ / 2);
}

bool WorkMemory::Item::admit(std::size_t bytes) {
  auto& queue = memory_.queue_;
  if (!std::exchange(is_queued_, true)) {
    queue.push_back(this);
  }
  waits_ = queue.front() != this && !fits_in_order(bytes) && !fits_among_small(bytes) &&
           !is_oldest_fetch() && !fits_beside_oldest(bytes) && !fits_beside_scripts(bytes);
  if (!waits_) {
    force(bytes);
  }
  return !waits_;
}

bool WorkMemory::Item::is_oldest_fetch() const {
  return kind_ == Kind::kFetch && *std::ranges::find(memory_.queue_, kind_, &Item::kind_) == this;
}

bool WorkMemory::Item::fits_in_order(std::size_t bytes) const {
  const auto next = std::ranges::find_if(
      memory_.queue_, [this](const Item* one) { return one == this || one->waits_; });
  return *next == this && memory_.used() - bytes_ + bytes <= memory_.limit_;
}

bool WorkMemory::Item::fits_among_small(std::size_t bytes) const {
  const auto small = memory_.limit_ / 8;
  auto total = bytes;
  for (const Item* item : memory_.queue_) {
    total += item != this && !item->waits_ && item->bytes_ <= small ? item->bytes_ : 0;
  }
  return bytes <= small && total <= 2 * small;
}

bool WorkMemory::Item::fits_beside_oldest(std::size_t bytes) {
  const auto oldest = memory_.queue_.front()->database();
  auto total = bytes;
  for (Item* item : memory_.queue_) {
    total += item != this && item->bytes_ > 0 && item->database() != oldest ? item->bytes_ : 0;
  }
  return total <= memory_.limit_ / 2 && database() != oldest;
}

// Either the read is the only item above the limit, or all take no more than one command may.
bool WorkMemory::Item::fits_beside_scripts(std::size_t bytes) const {
  std::size_t scripts = 0;
  for (const Item* item : memory_.queue_) {
    if (item->kind_ == Kind::kRead) {
      return item == this &&
             (scripts <= memory_.limit_ || scripts + bytes <= memory_.command_limit_);
    }
    scripts += item->bytes_;
  }
  return false;
}

PartitionId WorkMemory::Item::database() {
  if (!database_) {
    database_ = memory_.database_of_(partition_);
  }
  return *database_;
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
  database_.reset();
  std::erase(memory_.queue_, this);
  for (const Item* item : memory_.queue_) {
    if (item->waits_ && item->wake_) {
      item->wake_();
    }
  }
}

}  // namespace kvorum::node
