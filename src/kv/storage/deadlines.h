// The rows that have a deadline, the one that is due first on top: a heap of four children a node.
// Each row knows its place in it, so that a deadline can be changed or dropped without a search.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"
#include "kv/storage/rows.h"
#include "model/expiring.h"

namespace kvorum::kv {

class Deadlines {
 public:
  // Gives a row (with room for a timer) its deadline, or another one.
  void set(Row* row, WallMs deadline);
  void remove(Row* row);  // nothing happens if it has none
  void moved(Row* row);   // the row lies elsewhere now
  void clear();
  // For a split: takes over a row's deadline, if it has one. After the last row, `from` must be
  // cleared, and heapify() restores the order here in O(n).
  void take(const Deadlines& from, const Row& row);
  void heapify();

  std::optional<WallMs> of(const Row& row) const {
    const auto at = row.timer();
    return at == Row::kNoTimer ? std::nullopt : std::optional(heap_[at].deadline);
  }
  void prefetch(const Row& row) const {
    if (const auto at = row.timer(); at != Row::kNoTimer) {
      bring_near(&heap_[at]);
    }
  }
  std::optional<WallMs> first() const;
  Row* first_row() const { return heap_.front().row; }
  std::size_t size() const { return heap_.size(); }
  const Row* row_at(std::size_t at) const { return heap_[at].row; }
  // The keys of at most `limit` rows that are due, in no particular order.
  std::vector<Bytes> due_keys(WallMs now, std::size_t limit) const;
  const Expiring& expiring() const { return expiring_; }
  std::size_t memory_bytes() const { return heap_.capacity() * sizeof(Item); }
  std::size_t used_bytes() const { return heap_.size() * sizeof(Item); }

 private:
  struct Item {
    WallMs deadline;
    Row* row = nullptr;
  };
  static constexpr std::size_t kChildren = 4;

  void place(std::size_t at, Item item);
  void up(std::size_t at, Item item);
  void down(std::size_t at, Item item);
  void prefetch_down(std::size_t at) const;

  std::vector<Item> heap_;
  Expiring expiring_;
};

}  // namespace kvorum::kv
