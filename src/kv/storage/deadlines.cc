#include "kv/storage/deadlines.h"

#include <algorithm>
#include <cstddef>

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
