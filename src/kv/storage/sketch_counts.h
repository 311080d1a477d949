// Recent results of PFCOUNT. Redis stores the count in the value, but a read must not change
// replicated bytes. So each replica keeps its own counts beside the rows.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "kv/storage/rows.h"

namespace kvorum::kv {

class SketchCounts {
 public:
  std::optional<std::int64_t> find(const KeyRef& key, const Row& row) const {
    return counts_ != nullptr && at(key).row == &row ? std::optional(at(key).count) : std::nullopt;
  }
  void remember(const KeyRef& key, const Row& row, std::int64_t count) {
    if (counts_ == nullptr) {
      counts_ = std::make_unique<Counts>();
    }
    at(key) = {&row, count};
  }
  // Call whenever a row receives a value. It may have the address of a freed row.
  void forget(const KeyRef& key, const Row& row) {
    if (counts_ != nullptr && at(key).row == &row) {
      at(key) = {};
    }
  }
  std::size_t memory_bytes() const { return counts_ != nullptr ? sizeof(Counts) : 0; }

 private:
  struct Count {
    const Row* row = nullptr;  // only compared
    std::int64_t count = 0;
  };
  using Counts = std::array<Count, 512>;

  Count& at(const KeyRef& key) const { return (*counts_)[key.hash % counts_->size()]; }

  std::unique_ptr<Counts> counts_;
};

}  // namespace kvorum::kv
