// Carries batches from one event loop to another, in order.
//
// A batch returns to its producer after use, so only that thread allocates and frees its memory. An
// idle consumer is woken once, however many batches arrive. The mailbox has no limit of its own:
// the windows in io_batch.h limit what a connection may have in it.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <mutex>
#include <utility>

#include "net/loop.h"

namespace kvorum::net {

template <class Batch>
class Mailbox {
 public:
  // `consume` runs on the consumer's thread.
  Mailbox(Loop& producer, Loop& consumer, std::function<void(Batch&)> consume)
      : producer_(producer), consumer_(consumer), consume_(std::move(consume)) {}

  // The rest is for the producer's thread.
  bool has_open_batch() const { return !open_.empty(); }

  Batch& open_batch() {
    if (open_.empty()) {
      begin_batch();
    }
    return open_.front();
  }

  void publish() {
    if (open_.empty()) {
      return;
    }
    std::unique_lock lock(mutex_);
    const bool is_first = published_.empty();
    published_.splice(published_.end(), open_);
    lock.unlock();
    if (is_first) {
      asio::post(consumer_.io(), [this] { deliver(); });
    }
  }

 private:
  static constexpr std::size_t kMaxSpareBatches = 4;

  void begin_batch() {
    std::unique_lock lock(mutex_);
    if (!spare_.empty()) {
      open_.splice(open_.end(), spare_, spare_.begin());
    }
    lock.unlock();
    open_.empty() ? void(open_.emplace_back()) : open_.front().clear();
  }

  void deliver() {
    std::list<Batch> batches;
    std::unique_lock lock(mutex_);
    batches.swap(published_);
    lock.unlock();
    for (auto& batch : batches) {
      consume_(batch);
    }
    lock.lock();
    spare_.splice(spare_.begin(), batches);
    const bool has_surplus = spare_.size() > kMaxSpareBatches;
    lock.unlock();
    if (has_surplus) {
      asio::post(producer_.io(), [this] { free_spare_batches(); });
    }
  }

  void free_spare_batches() {
    std::list<Batch> batches;  // destroyed after the lock is released
    const std::lock_guard lock(mutex_);
    batches.swap(spare_);
  }

  Loop& producer_;
  Loop& consumer_;
  std::function<void(Batch&)> consume_;
  std::list<Batch> open_;  // at most one

  std::mutex mutex_;
  std::list<Batch> published_;
  std::list<Batch> spare_;
};

}  // namespace kvorum::net
