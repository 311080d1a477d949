// Encodes the records that were dirty when a checkpoint began, a slice at a time, while the table
// goes on changing. A record that is about to change before its turn is encoded first, so the
// result is the state at one log position.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "kv/storage/table.h"
#include "store/store.h"

namespace kvorum::kv {

class CheckpointEncoder {
 public:
  // Only between two log entries. Records that change from now on belong to the next checkpoint.
  // One that completes the copy of a rewrite omits the records that the copy has.
  CheckpointEncoder(Table& table, bool completes_copy);
  ~CheckpointEncoder() { table_.encoder_ = nullptr; }
  CheckpointEncoder(const CheckpointEncoder&) = delete;
  CheckpointEncoder& operator=(const CheckpointEncoder&) = delete;

  void before_change(Row& row, Slot slot);
  // Encodes at least one record, and stops after that much estimated work. No Spot may be in use.
  // Returns whether all records are encoded.
  bool encode(std::int64_t budget_ns);

  // The piece that takes the next change, of about that size.
  store::RowChanges& piece_for(std::size_t bytes);
  std::vector<store::RowChanges> take_pieces() { return std::move(pieces_); }

 private:
  // Holding the node makes the collection copy it before any change. Null: the chunk is deleted.
  struct ChunkChange {
    ChunkPlace place;
    Type type = Type::kString;
    boost::intrusive_ptr<Chunks::Node> node;
  };

  bool is_pending(const Row& row) const { return row.dirty() && row.parity() != table_.parity_; }
  void encode_row(Row& row, Slot slot);
  Bytes list_chunks(Large& large);
  void encode_next_row();
  void encode_next_chunk();
  void delete_next_chunk();

  Table& table_;
  bool completes_copy_;
  std::deque<std::uint64_t> positions_;  // of the pending records
  std::deque<ChunkChange> chunks_;
  Table::ChunkLists deleted_;
  std::vector<store::RowChanges> pieces_;
  std::size_t first_piece_bytes_;
  std::size_t piece_limit_ = 0;  // of the last piece
  std::int64_t spent_ns_ = 0;
};

}  // namespace kvorum::kv
