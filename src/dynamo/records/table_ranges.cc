// The sums, fingerprints and rows of a table's hash ranges, and their release.
#include <algorithm>
#include <bit>

#include "base/check.h"
#include "base/prefetch.h"
#include "dynamo/merge/patch.h"
#include "dynamo/records/table.h"

namespace kvorum::dynamo {

bool Table::has(Range range) {
  return range.level <= kDepth && range.number < std::uint32_t{1} << (kBits * range.level);
}

std::uint64_t Table::sum(Range range) const {
  if (range == Range()) {
    return digest_;  // all that anti-entropy needs of an idle partition
  }
  std::uint64_t sum = 0;
  for (const auto& leaf : leaves(range)) {
    sum += leaf.sum;
  }
  return sum;
}

std::span<const Table::Leaf> Table::leaves(Range range) const {
  CHECK(has(range));
  const auto below = kBits * (kDepth - range.level);
  return std::span(leaves_).subspan(std::size_t{range.number} << below, std::size_t{1} << below);
}

std::vector<KeyPrint> Table::prints(Range range) const {
  std::vector<KeyPrint> prints;
  for (const auto& leaf : leaves(range)) {
    const auto& slots = leaf.slots;
    for (std::size_t at = 0; at < slots.size(); ++at) {
      bring_near(slots[std::min(at + kFetch, slots.size() - 1)].block.get());
      prints.push_back({slots[at].hash, slots[at].head().fingerprint});
    }
  }
  return prints;
}

void Table::each(Range range,
                 const std::function<bool(const std::string& key, const Row& row)>& visit) const {
  Row row;
  std::string key;
  for (const auto& leaf : leaves(range)) {
    for (const auto& slot : leaf.slots) {
      key.assign(slot.key());
      unpack(slot, row);
      if (!visit(key, row)) {
        return;
      }
    }
  }
}

void Table::each_versions(Range range, const std::function<bool(ByteView key)>& wants,
                          const std::function<void(ByteView key, const Row& row)>& visit) const {
  Row row;
  for (const auto& leaf : leaves(range)) {
    const auto& slots = leaf.slots;
    for (std::size_t at = 0, fetched = 0; at < slots.size(); ++at) {
      for (; fetched < std::min(slots.size(), at + kFetch); ++fetched) {
        bring_near(slots[fetched].block.get());
      }
      const Slot& slot = slots[at];
      if (!wants(slot.key())) {
        continue;
      }
      if (slot.head().cold != 0) {
        unpack(slot, row);
      } else {
        Reader reader(slot.row());
        CHECK(decode_versions(reader, row).has_value());
      }
      visit(slot.key(), row);
    }
  }
}

void Table::update_occupied(std::size_t leaf) {
  const auto bit = std::uint64_t{1} << leaf % kWordBits;
  auto& word = occupied_[leaf / kWordBits];
  word = leaves_[leaf].slots.empty() ? word & ~bit : word | bit;
}

std::uint32_t Table::next_occupied(std::uint32_t number) const {
  for (; number < kLastLevelRanges; number = (number | (kWordBits - 1)) + 1) {
    if (const auto rest = occupied_[number / kWordBits] >> number % kWordBits) {
      return number + static_cast<std::uint32_t>(std::countr_zero(rest));
    }
  }
  return kLastLevelRanges;
}

bool Table::each_key(std::uint64_t& number, std::size_t count, const KeyIndex::Visit& visit) const {
  auto next = next_occupied(static_cast<std::uint32_t>(number));
  for (std::size_t seen = 0; next < kLastLevelRanges && seen < count;
       next = next_occupied(next + 1)) {
    seen += leaves_[next].slots.size();
    each_versions({kDepth, next}, [&visit](ByteView key) { return visit(key), false; }, {});
  }
  number = next;
  return next == kLastLevelRanges;
}

KeyIndex& Table::index() const {
  if (index_ == nullptr) {
    index_ = std::make_unique<KeyIndex>();
  }
  return *index_;
}

void Table::count_index() {
  const auto bytes = index().memory_bytes();
  add_memory(bytes - std::exchange(index_bytes_, bytes));
  if (index_->empty()) {
    index_.reset();
  }
}

void Table::each_of(std::uint64_t hash, const std::function<void(const Item& item)>& visit) const {
  const auto& slots = leaves_[leaf_of(hash)].slots;
  for (auto at = lower_bound(slots, hash); at < slots.size() && slots[at].hash == hash; ++at) {
    visit(item_of(slots[at]));
  }
}

bool Table::release(std::size_t count) {
  for (std::size_t i = 0; i < count && !large_.empty(); ++i) {
    large_.erase(large_.begin());
  }
  if (!large_.empty()) {
    return false;
  }
  for (; !leaves_.empty(); leaves_.pop_back()) {
    auto& slots = leaves_.back().slots;
    if (slots.size() > count) {
      slots.resize(slots.size() - count);
      return false;
    }
    count -= slots.size();
  }
  return true;
}

}  // namespace kvorum::dynamo
