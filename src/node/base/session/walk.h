// KEYS, KV.DUMP, DBSIZE of leaderless keyspaces, and MGET, EXISTS and TOUCH of many keys: reads of
// many rows, some at a time, so that no turn grows with the data. A walk is a sequence of small
// reads, whose replies it takes; its answer is told in pieces, too.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "kv/machine/machine.h"
#include "model/cluster/query.h"
#include "model/command.h"
#include "model/reply.h"

namespace kvorum::node {

// Whether it is one in every keyspace.
constexpr bool is_walk(Op op) { return op == Op::kKeys || op == Op::kDump; }
// Whether it is one for the many keys that it names.
inline bool names_many(const Command& command) {
  return (command.op == Op::kMGet || command.op == Op::kExists) &&
         command.args.size() > static_cast<std::size_t>(kv::kScanRows);
}

// How much a read of a partition with so many keys counts towards one iteration's kv::kScanRows.
inline std::size_t share_of(std::size_t keys) {
  return std::clamp<std::size_t>(keys, 1, static_cast<std::size_t>(kv::kScanRows));
}
// The error for a walk that outlasts its request.
inline Error too_many_rows() {
  return {ErrorCode::kTimeout,
          "there are too many keys to read within the request timeout: use SCAN"};
}

class Walk final : public ReplyWriter {
 public:
  // Many keys are borrowed from the command's bytes. `has_slot_order`: the partitions' cursors
  // are those of kv::Machine, so a walk of one slot can skip the others.
  Walk(const Command& command, std::vector<PartitionId> partitions, bool has_slot_order = false);

  bool done() const { return at_ == partitions_.size(); }
  // Whose rows come next, and the read of them. Its reply, [cursor, [row, ...]], goes to this walk.
  PartitionId partition() const { return partitions_[at_]; }
  Command next() const;
  // Whether the number of the partition's keys may take the place of that reply.
  bool accepts_count() const { return op_ == Op::kDbSize && !slot_ && cursor_ == 0; }
  std::size_t bytes() const { return bytes_; }  // of what it keeps
  // Makes it too long for any limit.
  void overflow() { bytes_ = SIZE_MAX; }
  // What it has seen is no longer there: from the beginning again.
  void restart();

  // The next piece of what the command answers. True: that was the last.
  bool tell(ReplyWriter& out);
  bool has_begun_reply() const { return begun_; }
  // All that is left of it.
  void reply(ReplyWriter& out);

  void status(ByteView text) override;
  void integer(std::int64_t value) override;
  void bulk(ByteView bytes) override;
  void nil() override;
  void array(std::size_t count) override;
  void map(std::size_t pairs) override;

 private:
  // What comes next of a read's reply.
  enum class Part : std::uint8_t { kHead, kCursor, kRows, kRow };

  // Keys and their recorded rows, the lowest key last.
  using SortedRows = std::vector<std::pair<Bytes, Bytes>>;

  static bool begins_later(const SortedRows& a, const SortedRows& b) {
    return a.back().first > b.back().first;
  }
  void put_error(const Error& error) override;
  void take(std::size_t inside);
  void begin_rows(std::size_t count);
  void end_row();
  void end_read();

  Op op_;
  Bytes pattern_;
  std::vector<ByteView> keys_;  // if it names many
  std::vector<PartitionId> partitions_;
  std::size_t at_ = 0;
  std::uint64_t cursor_ = 0;  // or the next one of the keys

  std::optional<Slot> slot_;  // the keys of other slots are left out
  std::size_t max_rows_;
  std::uint64_t begin_cursor_ = 0;
  std::uint64_t end_cursor_ = UINT64_MAX;

  std::size_t count_ = 0;
  std::size_t bytes_ = 0;
  std::vector<Bytes> rows_;         // recorded, those of one read in one piece
  SortedRows unsorted_;             // KV.DUMP: those of the current read
  std::vector<SortedRows> sorted_;  // and of each earlier one; a heap with the lowest key on top
  std::size_t told_ = 0;            // of `rows_`
  bool begun_ = false;              // to tell

  Part part_ = Part::kHead;
  std::size_t rows_left_ = 0;  // of this read
  std::size_t open_ = 0;       // replies to come of this row
  std::optional<Bytes> key_;   // the row's first text
  Bytes row_;
};

// For another node.
struct AskedWalk {
  Query query;
  Walk walk;
};

}  // namespace kvorum::node
