// Keeps the writes of one client in order while their reads of other replicas run concurrently.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>

namespace kvorum::dynamo {

template <class Write>
class ReadOrder {
 public:
  // A write begins to read. Returns its position in the pipeline.
  std::uint64_t add(std::uint64_t pipeline) {
    Queue& queue = queues_[pipeline];
    queue.slots.emplace_back();
    return queue.first + queue.slots.size() - 1;
  }

  // Its read has ended. `write` is null if it will not be applied.
  void finish(std::uint64_t pipeline, std::uint64_t position, std::unique_ptr<Write> write) {
    Queue& queue = queues_.at(pipeline);
    waiting_ += write != nullptr ? 1 : 0;
    queue.slots.at(position - queue.first) = {true, std::move(write)};
  }

  // The next write whose predecessors have all ended their reads; null if there is none.
  std::unique_ptr<Write> take(std::uint64_t pipeline) {
    const auto at = queues_.find(pipeline);
    if (at == queues_.end()) {
      return nullptr;
    }
    auto& [first, slots] = at->second;
    std::unique_ptr<Write> write;
    for (; write == nullptr && !slots.empty() && slots.front().has_read; ++first) {
      write = std::move(slots.front().write);
      slots.pop_front();
    }
    if (slots.empty()) {
      queues_.erase(at);
    }
    waiting_ -= write != nullptr ? 1 : 0;
    return write;
  }

  std::size_t waiting() const { return waiting_; }

 private:
  struct Slot {
    bool has_read = false;
    std::unique_ptr<Write> write;
  };
  struct Queue {
    std::uint64_t first = 0;  // the position of the first slot
    std::deque<Slot> slots;
  };

  std::map<std::uint64_t, Queue> queues_;
  std::size_t waiting_ = 0;
};

}  // namespace kvorum::dynamo
