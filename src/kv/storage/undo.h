// Reverts changes to a table: those of a script, an evaluation batch or a trial run.
#pragma once

#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstdint>
#include <memory>
#include <optional>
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
    for (const auto& row : rows_) {
      visit(ByteView(row->key));
    }
  }

 private:
  // Up to this many rows are searched without an index. Most commands change one.
  static constexpr std::size_t kFewRows = 4;

  struct RowState {
    bool exists = false;
    Bytes value;
    Version version;
    std::optional<WallMs> deadline;
    Type type = Type::kString;
    std::uint32_t tag = 0;
    std::unique_ptr<Large> large = nullptr;
  };
  struct SavedRow {
    explicit SavedRow(const KeyRef& of) : key(of.key), hash(of.hash), slot(of.slot) {}
    KeyRef ref() const { return KeyRef(key, hash, slot); }
    std::size_t bytes() const;

    Bytes key;
    std::uint64_t hash;
    Slot slot;
    RowState state;
  };

  struct IndexEntry {
    bool operator==(const IndexEntry& other) const {
      return hash == other.hash && key == other.key;
    }

    std::uint64_t hash;
    ByteView key;  // points into `row`
    SavedRow* row = nullptr;
  };
  struct IndexHash {
    std::size_t operator()(const IndexEntry& entry) const { return entry.hash; }
  };
  using RowIndex = boost::unordered_flat_set<IndexEntry, IndexHash>;

  SavedRow* find(std::uint64_t hash, ByteView key) const;
  void add(std::unique_ptr<SavedRow> row);
  void restore_unless_large(const SavedRow& row);

  Table& table_;
  Undo* outer_;
  Deletions::Savepoint deletions_{table_.deletions_};
  boost::container::small_vector<std::unique_ptr<SavedRow>, kFewRows> rows_;
  std::unique_ptr<RowIndex> index_;  // null while there are few rows
  std::size_t bytes_ = 0;
};

}  // namespace kvorum::kv
