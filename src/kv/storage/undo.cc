#include "kv/storage/undo.h"

#include "base/work.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kUndoEntryBytes = 512;  // besides key and value
constexpr std::int64_t kUndoRowNs = 500;

}  // namespace

void Undo::note(const Spot& spot) {
  const auto [at, is_new] = rows_.try_emplace(Bytes(spot.ref.key));
  if (!is_new) {
    return;
  }
  bytes_ += kUndoEntryBytes + spot.ref.key.size();
  auto& before = at->second;
  before.hash = spot.ref.hash;
  before.slot = spot.ref.slot;
  if (spot.row != nullptr) {
    const auto& row = *spot.row;
    bytes_ += row.value().size();
    before.there = true;
    before.value.append(row.value());
    before.version = row.version();
    before.deadline = table_.deadline(row);
    before.type = row.type();
    before.tag = row.tag();
    if (const auto* large = table_.large(row)) {
      before.large = *large;
    }
  }
}

void Undo::roll_back() {
  table_.undo_ = nullptr;
  bytes_ = 0;
  auto noted = std::exchange(rows_, {});
  // First what came, since a large collection may have moved from one key to another.
  for (const auto& [key, before] : noted) {
    work::charge(kUndoRowNs);
    const auto spot = table_.look(KeyRef(key, before.hash, before.slot));
    if (spot.row != nullptr && (!before.there || table_.large(*spot.row) != nullptr)) {
      table_.erase(spot);
    }
  }
  for (; !noted.empty(); noted.erase(noted.begin())) {
    auto& [key, before] = *noted.begin();
    work::charge(kUndoRowNs);
    const KeyRef ref(key, before.hash, before.slot);
    if (before.large) {
      table_.put(table_.look(ref), std::move(*before.large), before.version, before.deadline,
                 before.tag);
    } else if (before.there) {
      table_.put(table_.look(ref), before.value, before.version, before.deadline, before.type,
                 before.tag);
    }
  }
  deletions_.roll_back();  // last, because erase() above records deletions too
  table_.undo_ = this;
}

Undo::~Undo() {
  table_.undo_ = outer_;
  if (outer_ == nullptr || rows_.empty()) {
    return;
  }
  // The smaller map moves. Where both have a key, the outer record is the older one and stays.
  auto& kept = outer_->rows_;
  const bool swapped = kept.size() < rows_.size();
  if (swapped) {
    kept.swap(rows_);
  }
  kept.merge(rows_);
  // tidy: allow pure, because each key is handled on its own
  for (auto& [key, before] : rows_) {
    if (swapped) {
      std::swap(before, kept.at(key));
    }
    bytes_ -= kUndoEntryBytes + key.size() + before.value.size();
  }
  outer_->bytes_ += bytes_;
}

}  // namespace kvorum::kv
