// Passes over many records of a table: for checkpoints, garbage collection, eviction and the log.
#include <algorithm>
#include <cstddef>

#include "base/prefetch.h"
#include "dynamo/merge/patch.h"
#include "dynamo/records/table.h"

namespace kvorum::dynamo {

// Visits slots from the hash `next` on, and deducts the work from `slice`. `visit` returns the
// bytes that it used. Keys with equal hashes stay in one step, because `next` cannot separate them.
template <class Visit>
bool Table::walk(std::uint64_t& next, Slice& slice, const Visit& visit) {
  const auto is_spent = [&] { return slice.rows == 0 || slice.bytes == 0 || slice.leaves == 0; };
  for (auto leaf = leaf_of(next); leaf < leaves_.size(); ++leaf, --slice.leaves) {
    next = std::max(next, std::uint64_t{leaf} << (64 - kBits * kDepth));
    if (is_spent()) {
      return false;
    }
    auto& slots = leaves_[leaf].slots;
    const auto first = lower_bound(slots, next);
    for (auto at = first, fetched = first; at < slots.size(); ++at) {
      if (is_spent() && slots[at].hash != slots[at - 1].hash) {
        next = slots[at].hash;
        return false;
      }
      for (; fetched < std::min(slots.size(), at + std::min(kFetch, slice.rows)); ++fetched) {
        bring_near(slots[fetched].block.get());
        prefetch_rest(slots[fetched].block.get());
      }
      const std::size_t bytes = visit(slots[at]);
      slice.bytes -= std::min(slice.bytes, bytes);
      slice.rows -= std::min<std::size_t>(slice.rows, 1);
    }
  }
  next = 0;
  return true;
}

bool Table::take_unput(std::uint64_t& next, Slice slice,
                       const std::function<void(const Item& item)>& take) {
  return walk(next, slice, [&](Slot& slot) -> std::size_t {
    auto head = slot.head();
    if (head.put != 0) {
      return 0;
    }
    head.put = 1;
    slot.set(head);
    const Item item = item_of(slot);
    take(item);
    return item.key.size() + (item.cold ? slot.row().size() : item.bytes);
  });
}

bool Table::each_droppable(std::uint64_t& next, Slice slice, bool all,
                           const std::function<void(ByteView key, const Row& row)>& visit) {
  if (!all && tombstones_ == 0 && expiring_.rows() == 0) {
    next = 0;
    return true;
  }
  Row row;
  return walk(next, slice, [&](const Slot& slot) -> std::size_t {
    if (!all && slot.head().tombstone == 0 && expiring_.rows() == 0) {
      return 0;
    }
    all ? unpack(slot, row) : unpack_versions(slot, row);
    visit(slot.key(), row);
    return slot.key().size() + (all ? item_of(slot).bytes : slot.row().size());
  });
}

bool Table::evict(std::size_t count) {
  const auto consider = [this](Slot& slot) -> std::size_t {
    auto head = slot.head();
    if (head.used != 0) {
      head.used = 0;
      slot.set(head);
    } else if (head.on_disk != 0 && head.changed == 0 && head.cold == 0) {
      chill(slot);
    }
    return 0;
  };
  for (Slice slice{count}; slice.rows > 0 && may_evict();) {
    if (walk(hand_, slice, consider)) {
      ++laps_;
    }
  }
  return may_evict();
}

void Table::take_changed(const std::function<void(ByteView key, ByteView packed)>& take) {
  for (const std::string& key : erased_) {
    take(key, {});
  }
  erased_.clear();
  const std::span<const std::uint64_t> hashes(changed_);
  fetch(hashes.first(std::min(kFetch, hashes.size())));
  for (std::size_t n = 0; n < hashes.size(); ++n) {
    if (n % kFetch == 0 && hashes.size() - n > kFetch) {  // those behind the next, in time
      fetch(hashes.subspan(n + kFetch, std::min(kFetch, hashes.size() - n - kFetch)));
    }
    auto& slots = leaves_[leaf_of(changed_[n])].slots;
    for (auto at = lower_bound(slots, changed_[n]);
         at < slots.size() && slots[at].hash == changed_[n]; ++at) {
      auto head = slots[at].head();
      if (head.changed != 0) {
        head.changed = 0;
        slots[at].set(head);
        if (LargeRecord* large = large_of(slots[at].key())) {
          take(slots[at].key(), large->take_unwritten());
          count_large(*large);
        } else {
          take(slots[at].key(), slots[at].row());
        }
      }
    }
  }
  changed_.clear();
}

}  // namespace kvorum::dynamo
