#include "kv/storage/undo.h"

#include "base/work_containers.h"

namespace kvorum::kv {
namespace {

// A SavedRow's slots in the list and in the index, which are at least half full.
constexpr std::size_t kUndoSlotBytes = 96;
constexpr std::int64_t kUndoRowNs = 500;
constexpr std::size_t kLongUndoIndexRows = 16384;

// Replaces a long index that is nearly full by a larger one, in steps. Its own rehash cannot yield.
template <class Set>
void grow_undo_index(Set* index) {
  if (index == nullptr || index->size() < kLongUndoIndexRows ||
      index->size() < index->max_load() - index->max_load() / 16) {
    return;
  }
  Set larger;
  larger.reserve(index->max_load() + index->max_load() / 2);
  for (const auto& entry : *index) {  // tidy: allow pure, because the order changes no result
    work::charge(work::kElementNs);
    larger.insert(entry);
  }
  index->swap(larger);
}

}  // namespace

std::size_t Undo::SavedRow::bytes() const {
  return sizeof(SavedRow) + kUndoSlotBytes + key.size() + state.value.size() +
         (state.large ? sizeof(Large) : 0);
}

Undo::SavedRow* Undo::find(std::uint64_t hash, ByteView key) const {
  if (index_ != nullptr) {
    const auto found = index_->find(IndexEntry{hash, key});
    return found != index_->end() ? found->row : nullptr;
  }
  for (const auto& row : rows_) {
    if (row->hash == hash && row->key == key) {
      return row.get();
    }
  }
  return nullptr;
}

void Undo::add(std::unique_ptr<SavedRow> row) {
  rows_.push_back(std::move(row));
  if (rows_.size() <= kFewRows) {
    return;
  }
  if (index_ == nullptr) {
    index_ = std::make_unique<RowIndex>();
  }
  for (auto i = index_->size(); i < rows_.size(); ++i) {
    index_->insert(IndexEntry{rows_[i]->hash, rows_[i]->key, rows_[i].get()});
  }
}

void Undo::note(const Spot& spot) {
  if (find(spot.ref.hash, spot.ref.key) != nullptr) {
    return;
  }
  // The outer ones too: they receive rows in a destructor, which must not yield.
  for (auto* undo = this; undo != nullptr; undo = undo->outer_) {
    grow_undo_index(undo->index_.get());
  }
  auto saved = std::make_unique<SavedRow>(spot.ref);
  if (spot.row != nullptr) {
    const auto& row = *spot.row;
    auto& state = saved->state;
    state.exists = true;
    state.value.append(row.value());
    state.version = row.version();
    state.deadline = table_.deadline(row);
    state.type = row.type();
    state.tag = row.tag();
    if (const auto* large = table_.large(row)) {
      state.large = std::make_unique<Large>(*large);
    }
  }
  bytes_ += saved->bytes();
  add(std::move(saved));
}

// Also detaches the large collection that the key has now.
void Undo::restore_unless_large(const SavedRow& row) {
  const auto& state = row.state;
  auto spot = table_.look(row.ref());
  if (spot.row != nullptr && (!state.exists || table_.large(*spot.row) != nullptr)) {
    table_.erase(spot);
    if (!state.exists) {
      return;
    }
    spot = table_.look(row.ref());
  }
  if (state.exists && !state.large) {
    table_.put(spot, state.value, state.version, state.deadline, state.type, state.tag);
  }
}

void Undo::roll_back() {
  table_.undo_ = nullptr;
  bytes_ = 0;
  index_.reset();
  auto rows = std::move(rows_);
  rows_.clear();
  for (auto& row : rows) {
    work::charge(2 * kUndoRowNs);
    restore_unless_large(*row);
    if (!row->state.large) {
      row.reset();
    }
  }
  // Large collections come last, because one may have moved from one key to another.
  for (auto& row : rows) {
    if (row != nullptr) {
      work::charge(kUndoRowNs);
      auto& state = row->state;
      table_.put(table_.look(row->ref()), std::move(*state.large), state.version, state.deadline,
                 state.tag);
      row.reset();
    }
  }
  deletions_.roll_back();  // last, because erase() above records deletions too
  table_.undo_ = this;
}

Undo::~Undo() {
  table_.undo_ = outer_;
  if (outer_ == nullptr) {
    return;
  }
  // The shorter list moves. Where both have a key, the outer state is the older one and stays.
  const bool swapped = index_ != nullptr && outer_->rows_.size() < rows_.size();
  if (swapped) {
    rows_.swap(outer_->rows_);
    index_.swap(outer_->index_);
  }
  for (auto& row : rows_) {
    auto* const kept = outer_->find(row->hash, row->key);
    if (kept == nullptr) {
      outer_->add(std::move(row));
      continue;
    }
    if (swapped) {
      std::swap(row->state, kept->state);
    }
    bytes_ -= row->bytes();
  }
  outer_->bytes_ += bytes_;
}

}  // namespace kvorum::kv
