// How chunks come from the disk, become cold, and are freed.
#include <algorithm>
#include <utility>

#include "base/big_endian.h"
#include "base/check.h"
#include "kv/storage/chunks.h"
#include "kv/storage/stream.h"

namespace kvorum::kv {
namespace {

// What a cold chunk keeps: enough of its first element to tell where others belong. Lists need
// nothing: theirs are found by place.
Bytes signpost(Type type, ByteView elements) {
  Bytes kept;
  if (!is_sequence(type)) {
    auto first = read_element(type, elements, 0);
    first.value = {};
    put_element(kept, type, first);
  }
  return kept;
}

void chill(Type type, Chunks::Branch& chunk) {
  auto kept = signpost(type, chunk.node->bytes);
  if (4 * kept.size() > 3 * chunk.node->bytes.size() ||
      (has_stream_layout(type) && is_resident_stream_chunk(read_element(type, kept, 0).name))) {
    return;
  }
  chunk.node = new Chunks::Node;
  chunk.node->bytes = std::move(kept);
  chunk.cold = true;
  chunk.sums.cold = 1;
  chunk.sums.hot = chunk.node->bytes.size();
}

void add_numbers(const Chunks::Branch& branch, unsigned height, std::vector<std::uint32_t>& out) {
  if (height > 0) {
    for (const auto& each : branch.node->branches) {
      add_numbers(each, height - 1, out);
    }
  } else if (branch.number != 0) {
    out.push_back(branch.number);
  }
}

}  // namespace

Bytes chunk_key(std::uint64_t collection, std::uint32_t number) {
  Bytes key(1, kChunkType);
  put_big_endian(key, collection);
  put_big_endian(key, number);
  return key;
}

std::optional<ChunkPlace> place_of_chunk(ByteView key) {
  if (key.size() != 1 + sizeof(std::uint64_t) + sizeof(std::uint32_t) || key[0] != kChunkType) {
    return std::nullopt;
  }
  return ChunkPlace{big_endian<std::uint64_t>(key.substr(1)),
                    big_endian<std::uint32_t>(key.substr(1 + sizeof(std::uint64_t)))};
}

Chunks::Branch Chunks::load(Type type, std::uint32_t number, ByteView elements, bool cold) {
  Branch chunk;
  chunk.node = new Node;
  chunk.node->bytes = elements;
  chunk.number = number;
  sum_up(type, chunk);
  if (cold) {
    chill(type, chunk);
  }
  return chunk;
}

void Chunks::load(std::vector<Branch> chunks) {
  CHECK_EQ(size(), 0U);
  for (const auto& chunk : chunks) {
    last_ = std::max(last_, chunk.number);
    may_have_huge_element_ |= chunk.sums.bytes > kHugeBytes;
  }
  while (chunks.size() > 1) {
    Branch fork;
    fork.node = new Node;
    fork.node->branches = std::move(chunks);
    chunks.clear();
    std::vector<Branch> more;
    divide_fork(fork, more);
    chunks.push_back(std::move(fork));
    std::move(more.begin(), more.end(), std::back_inserter(chunks));
    ++height_;
  }
  if (!chunks.empty()) {
    top_ = std::move(chunks.front());
  }
}

std::uint64_t Chunks::evict(std::uint64_t place, bool& any) {
  std::uint64_t passed = 0;
  reach(top_, height_, place, [&](Branch& chunk) {
    passed = chunk.sums.elements;
    if (!std::exchange(chunk.used, false) && !chunk.dirty && !chunk.cold &&
        !room_->keeps(chunk.sums.digest)) {
      chill(type_, chunk);
      any = any || chunk.cold;
    }
  });
  return place + passed;
}

void Chunks::add_rows(std::vector<std::uint32_t>& numbers) const {
  if (gone_ != nullptr) {
    numbers.insert(numbers.end(), gone_->begin(), gone_->end());
  }
  if (size() > 0) {
    add_numbers(top_, height_, numbers);
  }
}

// A busy stream or queue runs out of numbers within months. It then continues in the widest gap
// between those that it still uses.
std::uint32_t Chunks::next_number() {
  if (unused_end_ - last_ <= 2) {
    std::vector<std::uint32_t> used = {last_ % 2, UINT32_MAX};
    add_rows(used);
    std::ranges::sort(used);
    for (std::size_t i = 1; i < used.size(); ++i) {
      if (used[i] - used[i - 1] > unused_end_ - last_) {
        last_ = used[i - 1];
        unused_end_ = used[i];
      }
    }
    CHECK(unused_end_ - last_ > 2);
  }
  return last_ += 2;
}

const Chunks::Branch* Chunks::find(const Branch& branch, unsigned height, std::uint32_t number,
                                   std::uint64_t& place) const {
  if (height == 0) {
    return branch.number == number ? &branch : nullptr;
  }
  for (const auto& each : branch.node->branches) {
    if (const auto* found = find(each, height - 1, number, place)) {
      return found;
    }
    place += height == 1 ? each.sums.elements : 0;
  }
  return nullptr;
}

bool Chunks::restore(std::uint32_t number, const ColdRow& asked, std::optional<ByteView> stored) {
  bool whole = true;
  bool found = false;
  const auto take = [&](Branch& chunk) {
    found = chunk.number == number;
    if (!found || !chunk.cold) {
      return;
    }
    auto fresh = stored ? load(type_, number, *stored, false) : Branch();
    if (fresh.sums.digest != chunk.sums.digest || fresh.sums.elements != chunk.sums.elements) {
      whole = chunk.sums.digest != asked.version.packed;  // else it changed, and is cold again
      return;
    }
    fresh.used = true;
    chunk = std::move(fresh);
  };
  if (asked.place < size()) {
    reach(top_, height_, asked.place, take);
  }
  std::uint64_t place = 0;
  if (!found && size() > 0 && find(top_, height_, number, place) != nullptr) {
    reach(top_, height_, place, take);
  }
  return whole;
}

void Chunks::leave(std::vector<boost::intrusive_ptr<Node>>& loose) {
  if (top_.node != nullptr) {
    loose.push_back(std::move(top_.node));
  }
  top_ = {};
  height_ = 0;
}

bool Chunks::free_some(std::vector<boost::intrusive_ptr<Node>>& loose, std::size_t count) {
  for (; count > 0 && !loose.empty(); --count) {
    const auto node = std::move(loose.back());
    loose.pop_back();
    if (node->use_count() == 1) {
      for (auto& branch : node->branches) {
        loose.push_back(std::move(branch.node));
      }
    }
  }
  return !loose.empty();
}

}  // namespace kvorum::kv
