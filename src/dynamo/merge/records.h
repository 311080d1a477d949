// The records of partitions with conflict=merge: how a replica changes them, and what it sends.
//
// A small record is stored and sent as a whole, like any other row. A large one stays decoded in
// the table, and its changes travel as patches (patch.h).
#pragma once

#include <optional>
#include <vector>

#include "dynamo/core.h"
#include "dynamo/merge/interpreter.h"
#include "dynamo/merge/patch.h"
#include "dynamo/merge/record.h"
#include "dynamo/merge/views.h"
#include "dynamo/records/record_kind.h"

namespace kvorum::dynamo {

struct Self;

// Except where a function says so, the key's row must not be cold.
class Records final : public RecordKind {
 public:
  struct Received {
    enum class Outcome : std::uint8_t { kMerged, kGap, kMalformed };

    Outcome outcome = Outcome::kMerged;
    Context theirs;           // the sender's context, unless it sent only the deltas of writes
    std::uint64_t print = 0;  // of its record, if it sent all of it
    std::optional<Bytes> correction;  // the sender has what is obsolete here; this tells it so
  };

  explicit Records(Self& self) : self_(self) {}

  bool lacks_values(Partition& partition, const WriteRequest& request) override;
  std::optional<Error> write(Partition& partition, const WriteRequest& request, Result& result,
                             Bytes& patch) override;
  bool try_write(Partition& partition, const WriteRequest& request, Result& result,
                 Bytes& patch) override;
  Taken take(Partition& partition, ByteView key, ByteView bytes) override;
  bool join(Row& into, const Row& from) const override;
  ByteView whole(const Partition& partition, ByteView key) override;
  ByteView answer(const Partition& partition, const Table::Item& item,
                  const Message& request) override;
  void add_contexts(const Partition& partition, Message& request) const override;
  std::size_t change_bytes(std::size_t bytes) const override;
  Upkeep examine(Partition& partition, ByteView key, const Row& row) override;
  bool collects_garbage() const override { return true; }

  void read(Partition& partition, const ReadRequest& request, Result& result);
  // The write of garbage collection, if one is due. The row may be cold.
  bool collect(Partition& partition, ByteView key, Result& result, Bytes& patch);

  // Merges a whole record or a patch. No bytes mean that the sender has no record.
  Received receive(Partition& partition, ByteView key, ByteView bytes,
                   const Context& their_cut = {});
  MergeRecord::Applied apply(Partition& partition, ByteView key, const Delta& delta,
                             ByteView encoded);
  // Applies a patch from the log. False if it is malformed.
  bool replay(Partition& partition, ByteView key, ByteView bytes);

  // Asks a replica for what this one lacks of the record, and then sends it what it lacks.
  void fetch(Partition& partition, NodeId from, ByteView key);
  // After a message: fetches the rest of its patches that ended early.
  void continue_patches(Partition& partition, NodeId sender) {
    for (; !unfinished_.empty(); unfinished_.pop_back()) {
      fetch(partition, sender, unfinished_.back());
    }
  }

  // What a replica with that context needs: a patch if possible, or else the whole record. Valid
  // until the next call. Only a repair may cut a long patch: nobody waits for its acknowledgement.
  ByteView update_for(const Partition& partition, const Table::Item& item, const Context* theirs,
                      bool may_cut = false);

  Views& views() { return views_; }
  // Does one slice of the work on a record's view. The record may be cold or gone.
  void update_view(Partition& partition, ByteView key);

  void end_turn();

 private:
  struct Open {
    MergeRecord& record;
    LargeRecord* large;
    std::uint64_t print;  // before the change
  };

  Open open(Partition& partition, ByteView key);
  // Without a `delta`, the record has changed as a whole.
  void store(Partition& partition, ByteView key, const Open& opened, const Delta* delta,
             ByteView encoded);
  Writer begin_write(Partition& partition, const MergeRecord& record, HybridTime after);
  void end_write(Partition& partition, ByteView key, const Open& opened, const Writer& writer,
                 Result& result, Bytes& patch);
  bool replace_older(Partition& partition, ByteView key);
  Received merge_row(Partition& partition, ByteView key, ByteView bytes, const Context& their_cut);
  void note_losers(const Partition& partition, ByteView key);
  std::optional<WallMs> passed_everywhere(const Partition& partition) const;
  bool is_purgeable(const Partition& partition, const Row& row) const;
  Stability stability(const Partition& partition) const;

  Self& self_;
  Views views_;
  std::vector<Bytes> unfinished_;  // keys
  // Scratch space.
  MergeRecord ours_;
  MergeRecord theirs_;
  Row row_;
  std::vector<Edit> edits_;
  Bytes delta_;
  Bytes update_;
  std::vector<Loser> losers_;
};

}  // namespace kvorum::dynamo
