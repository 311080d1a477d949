// The memory of work in progress, across all keyspaces. Cold reads and scripts wait for it in the
// order of their arrival, and the oldest always proceeds. Small items pass the queue, up to a
// quarter of the limit together. What frees memory, such as a checkpoint, is counted and never
// waits.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

namespace kvorum::node {

// It must outlive its items.
class WorkMemory {
 public:
  class Item {
   public:
    // `wake` is called when a denied admit() is worth repeating.
    explicit Item(WorkMemory& memory, std::function<void()> wake = {})
        : memory_(memory), wake_(std::move(wake)) {}
    ~Item() { release(); }
    Item(const Item&) = delete;
    Item& operator=(const Item&) = delete;

    // Whether it may hold this much in all. If not, it keeps its place until release().
    bool admit(std::size_t bytes);
    // Takes the bytes without waiting.
    void force(std::size_t bytes);
    void release() {
      if (is_queued_) {
        leave();
      }
    }

   private:
    bool fits_among_small(std::size_t bytes) const;
    void leave();

    WorkMemory& memory_;
    std::function<void()> wake_;
    std::size_t bytes_ = 0;
    bool is_queued_ = false;
    bool waits_ = false;
  };

  explicit WorkMemory(std::size_t limit) : limit_(limit) {}

  std::size_t used() const { return admitted_ + reserved_; }
  // What is held by work that has no Item.
  void set_reserved(std::size_t bytes) { reserved_ = bytes; }

 private:
  const std::size_t limit_;
  std::size_t admitted_ = 0;
  std::size_t reserved_ = 0;
  std::vector<Item*> queue_;  // oldest first
};

}  // namespace kvorum::node
