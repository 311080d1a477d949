// Prefetches the path to an element, in steps that each wait for one round of cache misses.
#include <algorithm>

#include "base/prefetch.h"
#include "kv/storage/chunks.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kMaxPrefetchedChunkBytes = 1024;
// The top levels have so few forks that they are in the cache already.
constexpr unsigned kCachedLevels = 2;

// Unlike bring_near(), it includes the last cache line of a range that is not aligned.
[[gnu::always_inline]] inline void bring_range_near(const void* address, std::size_t bytes) {
  if (bytes > 0) {
    bring_near(address, bytes);
    bring_near(static_cast<const char*>(address) + bytes - 1);
  }
}

}  // namespace

bool Chunks::Prefetch::step() {
  if (next_ == Stage::kDone) {
    return false;
  }
  const Node& node = *at_->node;
  if (next_ == Stage::kTop || next_ == Stage::kChild) {
    auto levels = next_ == Stage::kTop ? std::min(height_, kCachedLevels) : 1;
    for (; levels > 0; --levels, --height_) {
      at_ = &at_->node->branches[ForkIndex(at_->node->bytes).by_order(order_)];
    }
    bring_range_near(at_, sizeof(Branch));
    next_ = Stage::kNode;
  } else if (next_ == Stage::kNode) {
    bring_range_near(&node, sizeof node);
    next_ = Stage::kIndex;
  } else if (next_ == Stage::kIndex && height_ > 0) {
    bring_range_near(node.bytes.data(), node.bytes.size());
    next_ = Stage::kChild;
  } else if (next_ == Stage::kIndex) {
    bring_range_near(node.index.data(), node.index.memory_bytes());
    next_ = Stage::kElements;
  } else {
    // An insertion or a change of position reads most of the chunk.
    const auto range =
        (is_hash_ ? node.index.guess(order_) : std::nullopt)
            .value_or(Span{0, std::min(node.bytes.size(), kMaxPrefetchedChunkBytes)});
    bring_range_near(node.bytes.data() + range.first, range.size());
    next_ = Stage::kDone;
  }
  return next_ != Stage::kDone;
}

}  // namespace kvorum::kv
