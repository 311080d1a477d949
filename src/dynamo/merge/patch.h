// Large mergeable records, and the patches that stand for them in messages and in the log.
#pragma once

#include <cstdint>
#include <deque>

#include "base/bytes.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {

// Deltas of one record, in an order in which they apply. It takes the place of an encoded Row, and
// begins with bytes that no Row begins with. Borrows the deltas.
struct Patch {
  struct Step {
    std::uint64_t print = 0;  // in the log: the record's fingerprint before this delta
    ByteView delta;
  };

  Context context;  // of the sender's record, in requests and their answers
  boost::container::small_vector<Step, 1> steps;
};

bool is_patch(ByteView row);
void begin_patch(const Context& context, Bytes& out);
void add_step(const Patch::Step& step, Bytes& out);
bool decode(ByteView bytes, Patch& patch);  // false if it is malformed

// A decoded record with its recent deltas. They spare the log, and replicas that are slightly
// behind, a copy of the whole record.
class LargeRecord {
 public:
  // `is_written`: the log or a checkpoint has the record as it is.
  LargeRecord(MergeRecord&& from, bool is_written);

  // After the record has changed by this delta.
  void add(std::uint64_t print_before, const Delta& delta, ByteView encoded);
  // After it has changed in another way.
  void restart();
  // When no replica can be behind.
  void drop_history();
  bool has_history() const { return !recent_.empty(); }

  // Appends a patch that takes a record with the context `theirs` at least as far as this one.
  // False if the whole record is needed. `stable` is this replica's stable cut.
  // A patch ends early once it has `max_bytes`.
  bool patch_for(const Context& theirs, const Context& stable, Bytes& out,
                 std::size_t max_bytes = SIZE_MAX) const;
  // Returns the changes since the last call, as a patch or as the whole encoded row.
  Bytes take_unwritten();
  void encode_row(Bytes& out) const;

  std::size_t memory_bytes() const;

  MergeRecord record;
  // What the table has counted for it.
  std::size_t counted_memory = 0;
  std::size_t counted_bytes = 0;

 private:
  struct Recent {
    Dot dot;
    Bytes delta;

    std::size_t memory_bytes() const { return sizeof(*this) + delta.capacity(); }
  };

  Context base_;  // a record that has seen this much lacks only deltas in `recent_`
  std::deque<Recent> recent_;
  std::size_t recent_bytes_ = 0;
  Bytes unwritten_;  // a patch for the log
  bool needs_whole_;
};

}  // namespace kvorum::dynamo
