// Reverts changes to a table: those of a script, an evaluation batch or a trial run.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>

#include "kv/storage/table.h"

namespace kvorum::kv {

// While it exists, saves each row before its first change. The rows must not be cold. An Undo that
// is nested in another passes its saved rows on when it is destroyed.
class Undo {
 public:
  explicit Undo(Table& table) : table_(table), outer_(std::exchange(table.undo_, this)) {}
  ~Undo();
  Undo(const Undo&) = delete;
  Undo& operator=(const Undo&) = delete;

  void note(const Spot& spot);  // before it changes
  void roll_back();
  std::size_t bytes() const { return bytes_ + (outer_ != nullptr ? outer_->bytes() : 0); }
  // Visits the keys that changed, in no particular order.
  template <class Visit>
  void each_key(Visit visit) const {
    // tidy: allow pure, because only a leader's evaluation uses the order
    for (const auto& [key, before] : rows_) {
      visit(key);
    }
  }

 private:
  struct Before {
    std::uint64_t hash = 0;  // of the key
    Slot slot;
    bool there = false;
    Bytes value;
    Version version;
    std::optional<WallMs> deadline;
    Type type = Type::kString;
    std::uint32_t tag = 0;
    std::optional<Large> large = std::nullopt;
  };

  Table& table_;
  Undo* outer_;
  Deletions::Savepoint deletions_{table_.deletions_};
  std::unordered_map<Bytes, Before> rows_;
  std::size_t bytes_ = 0;
};

}  // namespace kvorum::kv
