#include "kv/storage/rewriter.h"

#include <algorithm>
#include <functional>
#include <span>

#include "base/check.h"
#include "base/mutant.h"
#include "base/work.h"
#include "kv/storage/stored_row.h"

namespace kvorum::kv {
namespace {

constexpr std::int64_t kCopyRecordNs = 200;
// A slot with long values takes several slices, whose size follows their time.
constexpr std::int64_t kCopiedBytesPerNs = 8;
constexpr std::int64_t kMaxCopiedBytes = std::int64_t{1} << 20;
constexpr std::size_t kCopiedBuckets = 256;  // whose cache misses overlap
constexpr std::ptrdiff_t kCopiedRowsAhead = 8;

}  // namespace

bool Rewriter::can_sort(const Table& table) {
  for (std::size_t slot = 0; table.size() > kMaxSlotKeys && slot < kSlotCount; ++slot) {
    if (table.rows().live_in(Slot(static_cast<std::uint16_t>(slot))) > kMaxSlotKeys) {
      return false;
    }
  }
  return true;
}

Rewriter::Rewriter(Table& table) : table_(table) {
  CHECK(table.encoder_ == nullptr && table.undo_ == nullptr);
  // tidy: allow pure, because they are sorted
  for (const auto& [id, large] : table.larges_) {
    collections_.push_back(id);
  }
  std::ranges::sort(collections_, std::greater());
  table.set_digest_listener(this);
}

void Rewriter::charge(std::size_t bytes) {
  const auto cost = kCopyRecordNs + static_cast<std::int64_t>(bytes / 2);
  spent_ns_ += cost;
  work::charge(cost);
}

bool Rewriter::copy(std::int64_t budget_ns, store::RowChanges& out) {
  CHECK_EQ(table_.cold(), 0U);
  max_bytes_ =
      static_cast<std::size_t>(kCopiedBytesPerNs * std::clamp(budget_ns, kCopyRecordNs,
                                                              kMaxCopiedBytes / kCopiedBytesPerNs));
  for (spent_ns_ = 0; slot_ < kSlotCount && spent_ns_ <= budget_ns && out.bytes() < max_bytes_;) {
    if (!chunks_.empty()) {
      copy_chunk(out);
    } else if (!collections_.empty()) {
      begin_collection();
    } else if (!later_keys_.empty()) {
      continue_slot(out);
    } else {
      copy_slot(out);
    }
  }
  return slot_ == kSlotCount;
}

// A collection that is created later has only dirty chunks.
void Rewriter::begin_collection() {
  collection_ = collections_.back();
  collections_.pop_back();
  charge(0);
  const auto found = table_.larges_.find(collection_);
  if (found == table_.larges_.end()) {
    return;
  }
  const auto& large = found->second;
  for (const auto* sequence : {&large.order_, &large.names_}) {
    if (sequence->size() > 0 && !KVORUM_MUTANT(kRewriteMissesChunks)) {
      add_clean_chunks(large, sequence->top_, sequence->height_);
    }
  }
  std::ranges::sort(chunks_, std::greater(), &Chunk::number);
}

void Rewriter::add_clean_chunks(const Large& large, const Chunks::Branch& branch, unsigned height) {
  work::charge(work::kCompareNs);
  if (height > 0) {
    for (const auto& below : branch.node->branches) {
      add_clean_chunks(large, below, height - 1);
    }
  } else if (!branch.dirty) {
    chunks_.push_back(
        {branch.number, large.type_of(branch.number), branch.sums.digest, branch.node});
  }
}

void Rewriter::copy_chunk(store::RowChanges& out) {
  const auto& chunk = chunks_.back();
  const ByteView elements = chunk.node->bytes;
  charge(elements.size());
  has_damaged_chunk_ |=
      Chunks::load(chunk.type, chunk.number, elements, false).sums.digest != chunk.digest;
  const auto head = static_cast<char>(chunk.type);
  out.put({chunk_key(collection_, chunk.number)}, {ByteView(&head, 1), elements});
  chunks_.pop_back();
}

void Rewriter::copy_slot(store::RowChanges& out) {
  const Slot slot(static_cast<std::uint16_t>(slot_));
  rows_.clear();
  if (table_.rows_.live_in(slot) > 0) {
    const auto end = std::uint64_t{slot_ + 1} << 48;
    for (auto position = std::uint64_t{slot_} << 48; position < end;) {
      table_.rows_.next_buckets(position, end, kCopiedBuckets, rows_);
    }
    std::erase_if(rows_, [](const Row* row) { return row->gone(); });
    std::ranges::sort(rows_, {}, &Row::key);
  }
  const auto slot_key = rows_.empty() ? Bytes() : stored_slot_key(slot);
  for (auto next = rows_.begin(); next != rows_.end(); ++next) {
    if (rows_.end() - next > kCopiedRowsAhead) {
      Rows::prefetch_rest(*next[kCopiedRowsAhead]);
    }
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the table is not const
    copy_row(const_cast<Row&>(**next), slot_key, out);
    if (out.bytes() >= max_bytes_) {
      last_key_ = (*next)->key();
      for (const auto* const row : std::span(next + 1, rows_.end())) {
        charge(row->key().size());
        later_keys_.emplace_hint(later_keys_.end(), row->key());
      }
      break;
    }
  }
  slot_ += later_keys_.empty() ? 1 : 0;
}

void Rewriter::continue_slot(store::RowChanges& out) {
  last_key_ = std::move(later_keys_.extract(later_keys_.begin()).value());
  const KeyRef ref(last_key_);
  charge(0);
  if (auto* const link = table_.rows_.find(ref); link != nullptr && !(*link)->gone()) {
    copy_row(**link, stored_slot_key(ref.slot), out);
  }
  slot_ += later_keys_.empty() ? 1 : 0;
}

void Rewriter::on_changed(const KeyRef& ref, std::uint64_t amount) {
  const bool is_partly_copied = ref.slot.value() == slot_ && !later_keys_.empty();
  if (is_partly_copied && ref.key > last_key_) {
    later_keys_.emplace(ref.key);
  } else if (is_partly_copied || ref.slot.value() < slot_) {
    digest_ += amount;
  }
}

void Rewriter::copy_row(Row& row, ByteView slot_key, store::RowChanges& out) {
  charge(row.bytes());
  const auto* const large = table_.large(row);
  digest_ += table_.fingerprint(checksum(row.key()), row, large);
  if (large == nullptr) {
    out.put({slot_key, row.key()}, {stored_head(row, table_.deadline(row)), row.value()});
    table_.set_copied(row);
  } else if (!row.dirty()) {
    table_.set_dirty(row, Rows::position(KeyRef(row.key())));
  }
}

}  // namespace kvorum::kv
