// A disk whose scans omit records and report no error, as RocksDB 7.8 can after a failed read. The
// records are still there for the next scan. Only records that the reader needs are omitted, so it
// must always notice.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/prng.h"
#include "node/base/disk.h"
#include "sim/engine/events.h"
#include "sim/engine/options.h"
#include "store/store.h"

namespace kvorum::sim {

class ShortScans {
 public:
  struct Counts {
    std::uint64_t refused_starts = 0;
    std::uint64_t failed_reads = 0;
    std::uint64_t shortened_chunks = 0;
    std::uint64_t split_steps = 0;
  };

  ShortScans(const Options& options, const EventQueue& events, NodeId node);

  // Store::rows() and Store::all_rows(). The latter needs a stored digest to be shortened.
  std::unique_ptr<store::RowCursor> rows(const store::Store& store, PartitionId partition,
                                         Generation generation);
  std::unique_ptr<store::RowCursor> all_rows(const store::Store& store, PartitionId partition,
                                             Generation generation);

  // Before each attempt to start. No scan of a second attempt is short.
  void begin_start(bool is_second_attempt);
  // Returns whether the start was refused because of a short scan.
  bool end_start(bool has_opened);
  // Checks the results of disk jobs. May remove a key from a chunk that its sender has verified.
  void on_done(std::vector<node::DiskDone>& done);

  // Since the last start.
  bool has_struck() const { return has_struck_; }
  // Whether a reader took a short scan for the whole partition.
  bool was_trusted() const { return was_trusted_; }
  const Counts& counts() const { return counts_; }

 private:
  bool strikes();
  std::unique_ptr<store::RowCursor> shorten(std::unique_ptr<store::RowCursor> cursor,
                                            const std::vector<Bytes>& needed_keys);
  void shorten_chunk(Bytes& chunk);

  const Options& options_;
  const EventQueue& events_;
  Prng random_;
  bool is_paused_ = false;
  bool has_struck_ = false;
  bool has_ended_scan_ = false;  // a short one, in the current disk jobs
  bool was_trusted_ = false;
  Counts counts_;
};

}  // namespace kvorum::sim
