#include "kv/storage/deadlines.h"

#include <algorithm>
#include <cstddef>
#include <span>

#include "base/check.h"
#include "base/work_containers.h"

namespace kvorum::kv {

void Deadlines::set(Row* row, WallMs deadline) {
  auto at = row->timer();
  expiring_.add(deadline);
  if (at == Row::kNoTimer) {
    CHECK_LT(heap_.size(), Row::kNoTimer);
    work::make_room(heap_);
    heap_.push_back({});
    return up(heap_.size() - 1, {deadline, row});
  }
  expiring_.remove(heap_[at].deadline);
  if (deadline < heap_[at].deadline) {
    up(at, {deadline, row});
  } else {
    down(at, {deadline, row});
  }
}

void Deadlines::remove(Row* row) {
  const auto at = row->timer();
  if (at == Row::kNoTimer) {
    return;
  }
  row->set_timer(Row::kNoTimer);
  const auto old = heap_[at].deadline;
  expiring_.remove(old);
  const auto last = heap_.back();
  heap_.pop_back();
  if (at == heap_.size()) {
    return;
  }
  if (last.deadline < old) {
    up(at, last);
  } else {
    down(at, last);
  }
}

void Deadlines::moved(Row* row) {
  const auto at = row->timer();
  if (at != Row::kNoTimer) {
    heap_[at].row = row;
  }
}

void Deadlines::clear() {
  heap_ = {};
  expiring_ = {};
}

void Deadlines::take(const Deadlines& from, const Row& row) {
  if (const auto at = row.timer(); at != Row::kNoTimer) {
    const auto item = from.heap_[at];
    expiring_.add(item.deadline);
    work::push_back(heap_, item);
    place(heap_.size() - 1, item);
  }
}

void Deadlines::heapify() {
  constexpr std::size_t kAhead = 16;
  constexpr std::int64_t kSiftNs = 120;
  for (auto at = (heap_.size() + kChildren - 2) / kChildren; at-- > 0;) {
    work::charge(kSiftNs);
    if (at >= kAhead) {
      prefetch_down(at - kAhead);
    }
    down(at, heap_[at]);
  }
}

// Brings the timers that down() will set into the cache. A timer directly follows its row's head.
void Deadlines::prefetch_down(std::size_t at) const {
  const auto item = heap_[at];
  bring_near(item.row + 1);
  for (auto first = at * kChildren + 1; first < heap_.size(); first = at * kChildren + 1) {
    const std::span children(&heap_[first], std::min(kChildren, heap_.size() - first));
    const auto least = std::ranges::min_element(children, {}, &Item::deadline);
    if (item.deadline <= least->deadline) {
      return;
    }
    bring_near(least->row + 1);
    at = first + static_cast<std::size_t>(least - children.begin());
  }
}

std::optional<WallMs> Deadlines::first() const {
  return heap_.empty() ? std::nullopt : std::optional(heap_.front().deadline);
}

std::vector<Bytes> Deadlines::due_keys(WallMs now, std::size_t limit) const {
  std::vector<Bytes> keys;
  std::vector<std::size_t> open{0};
  while (!open.empty() && keys.size() < limit) {
    const auto at = open.back();
    open.pop_back();
    if (at < heap_.size() && heap_[at].deadline <= now) {
      keys.emplace_back(heap_[at].row->key());
      for (std::size_t child = 1; child <= kChildren; ++child) {
        open.push_back(at * kChildren + child);
      }
    }
  }
  return keys;
}

void Deadlines::place(std::size_t at, Item item) {
  heap_[at] = item;
  item.row->set_timer(static_cast<std::uint32_t>(at));
}

void Deadlines::up(std::size_t at, Item item) {
  while (at > 0) {
    const auto parent = (at - 1) / kChildren;
    if (heap_[parent].deadline <= item.deadline) {
      break;
    }
    place(at, heap_[parent]);
    at = parent;
  }
  place(at, item);
}

void Deadlines::down(std::size_t at, Item item) {
  for (;;) {
    const auto first = at * kChildren + 1;
    if (first >= heap_.size()) {
      break;
    }
    const auto last = std::min(first + kChildren, heap_.size());
    auto least = first;
    for (auto child = first + 1; child < last; ++child) {
      if (heap_[child].deadline < heap_[least].deadline) {
        least = child;
      }
    }
    if (item.deadline <= heap_[least].deadline) {
      break;
    }
    place(at, heap_[least]);
    at = least;
  }
  place(at, item);
}

}  // namespace kvorum::kv
