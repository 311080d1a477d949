#include "kv/storage/checkpoint_encoder.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "base/work_containers.h"
#include "kv/storage/stored_row.h"

namespace kvorum::kv {
namespace {

// A checkpoint is built in pieces, so that no long buffer is ever reallocated.
constexpr std::size_t kCheckpointPieceBytes = std::size_t{512} << 10;
constexpr std::size_t kMaxChangeHead = 64;
constexpr std::int64_t kEncodeRecordNs = 200;
constexpr std::int64_t kOmitRecordNs = 40;
constexpr std::size_t kPrefetchDistance = 8;

}  // namespace

CheckpointEncoder::CheckpointEncoder(Table& table, bool completes_copy)
    : table_(table),
      completes_copy_(completes_copy || KVORUM_MUTANT(kRewriteNotUndone)),
      first_piece_bytes_(std::min(table.dirty_bytes(), kCheckpointPieceBytes)) {
  CHECK(table.encoder_ == nullptr && table.undo_ == nullptr);
  table.release_detached(table.detached_.size());
  deleted_.swap(table.gone_);
  positions_.swap(table.dirty_);
  table.dirty_row_bytes_ = table.copied_bytes_ = 0;
  table.parity_ = !table.parity_;
  table.laps_ = 0;
  table.encoder_ = this;
}

void CheckpointEncoder::before_change(Row& row, Slot slot) {
  if (is_pending(row) && !KVORUM_MUTANT(kMixedCheckpoint)) {
    encode_row(row, slot);
  }
}

bool CheckpointEncoder::encode(std::int64_t budget_ns) {
  spent_ns_ = 0;
  while (!chunks_.empty() || !positions_.empty() || !deleted_.empty()) {
    if (spent_ns_ > budget_ns) {
      return false;
    }
    if (!chunks_.empty()) {
      encode_next_chunk();
    } else if (!positions_.empty()) {
      encode_next_row();
    } else {
      delete_next_chunk();
    }
  }
  return true;
}

store::RowChanges& CheckpointEncoder::piece_for(std::size_t bytes) {
  const auto cost = kEncodeRecordNs + static_cast<std::int64_t>(bytes / 2);
  spent_ns_ += cost;
  work::charge(cost);
  const auto needed = bytes + kMaxChangeHead;
  if (pieces_.empty() || pieces_.back().bytes() + needed > piece_limit_) {
    // For a whole number of such records: with huge pages, the unused end costs memory and time.
    piece_limit_ = std::max<std::size_t>((kCheckpointPieceBytes - 1) / needed, 1) * needed;
    const auto usual = pieces_.empty() ? std::min(first_piece_bytes_, piece_limit_) : piece_limit_;
    pieces_.emplace_back().reserve(std::max(usual, needed));
  }
  return pieces_.back();
}

void CheckpointEncoder::encode_row(Row& row, Slot slot) {
  if (completes_copy_ && row.copied()) {
    spent_ns_ += kOmitRecordNs;
    row.set_dirty(false);
    return;
  }
  const auto slot_key = stored_slot_key(slot);
  if (row.gone()) {
    piece_for(row.bytes()).erase(Bytes(slot_key).append(row.key()));
  } else {
    auto* const large = table_.find_large(row);
    const auto chunk_list = large != nullptr ? list_chunks(*large) : Bytes();
    const auto value = large != nullptr ? ByteView(chunk_list) : row.value();
    piece_for(row.key().size() + value.size())
        .put({slot_key, row.key()}, {stored_head(row, table_.deadline(row)), value});
  }
  row.set_dirty(false);
}

// Queues the chunks that changed, and returns the value of the key's record.
Bytes CheckpointEncoder::list_chunks(Large& large) {
  const auto id = large.id();
  table_.discount(large);
  auto value = large.write(
      [&](std::uint32_t number, const boost::intrusive_ptr<Chunks::Node>& node) {
        chunks_.push_back({{id, number}, large.type_of(number), node});
      },
      [&](std::uint32_t number) { chunks_.push_back({{id, number}, {}, nullptr}); });
  table_.count(large);
  return value;
}

void CheckpointEncoder::encode_next_row() {
  // Also if the row is no longer pending, which after a long script is true of millions.
  work::charge(work::kLookupNs);
  auto& rows = table_.rows_;
  if (positions_.size() > 4 * kPrefetchDistance) {  // each step reads what the next has fetched
    const auto row_at = [&](std::uint64_t position) {
      return rows.prefetch_row(Rows::slot_at(position), Rows::hash_at(position));
    };
    if (const auto* const first = row_at(positions_[kPrefetchDistance])) {
      if (is_pending(*first)) {
        Rows::prefetch_rest(*first);
      } else {
        Rows::prefetch_next(*first);
      }
    }
    row_at(positions_[2 * kPrefetchDistance]);
    const auto far = positions_[3 * kPrefetchDistance];
    rows.prefetch_bucket(Rows::slot_at(far), Rows::hash_at(far));
    rows.prefetch_slot(Rows::slot_at(positions_[4 * kPrefetchDistance]));
  }
  const auto position = positions_.front();
  positions_.pop_front();
  const auto slot = Rows::slot_at(position);
  spent_ns_ += work::kCompareNs;
  // Each pending row has its own entry, so the rest of the bucket need not be fetched.
  if (auto* const link =
          rows.find_at(position, [this](const Row& row) { return is_pending(row); })) {
    encode_row(**link, slot);
    if ((*link)->gone()) {
      rows.erase(slot, link);
    }
  }
}

void CheckpointEncoder::encode_next_chunk() {
  const auto change = std::move(chunks_.front());
  chunks_.pop_front();
  const auto key = chunk_key(change.place.collection, change.place.number);
  if (change.node == nullptr) {
    piece_for(0).erase(key);
    return;
  }
  const auto head = static_cast<char>(change.type);
  piece_for(change.node->bytes.size()).put({key}, {ByteView(&head, 1), change.node->bytes});
}

void CheckpointEncoder::delete_next_chunk() {
  auto& [id, numbers] = *deleted_.begin();
  piece_for(0).erase(chunk_key(id, numbers.back()));
  numbers.pop_back();
  if (numbers.empty()) {
    deleted_.erase(deleted_.begin());
  }
}

}  // namespace kvorum::kv
