// The values of one partition that must be loaded from the disk, and the reads, writes and messages
// that wait for them. cold.cc connects it to the host.
#pragma once

#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

struct Fetch {
  std::vector<std::pair<Bytes, std::uint64_t>> rows;  // keys and fingerprints, perhaps repeated
  std::vector<std::uint64_t> reads;
  std::vector<std::uint64_t> writes;  // to be sent again
  std::vector<Message> messages;
  std::size_t measured_rows = 0;
  std::size_t bytes = 0;  // of the measured rows
  bool again = false;     // a message has waited before, and another of its values was evicted
};

// Invariants:
//  - At most one fetch is in progress. New requests wait for the next one.
//  - While can_start() is true, the partition is on Schedule::fetching.
//  - parked_bytes() is the size of the messages that were parked and not yet released, and is
//    included in Self::parked_bytes.
class FetchQueue {
 public:
  explicit FetchQueue(Partition& partition) : partition_(&partition) {}

  void add(ByteView key, std::uint64_t print);
  // These return true if a value is only on the disk.
  bool add_if_cold(ByteView key);
  bool add_if_cold(const RowList& rows);

  void add_read(std::uint64_t id, ByteView key);
  void add_write(std::uint64_t id) { next_.writes.push_back(id); }
  // Keeps the message, to be processed again after the next fetch. Drops it if too many are kept.
  void park(const Message& message);
  void release(const Message& parked);
  std::size_t parked_bytes() const { return parked_bytes_; }

  // A read must not overtake an earlier read of the same key, so it waits if that one does.
  bool has_read_of(ByteView key) const;
  void clear_read_keys() { read_keys_.clear(); }
  void add_read_key(ByteView key);
  const std::vector<std::uint64_t>& waiting_reads() const { return next_.reads; }

  bool is_busy() const { return id_ != 0 || !next_.rows.empty(); }
  bool is_in_progress(std::uint64_t id) const { return id_ == id; }
  bool can_start() const { return id_ == 0 && (!next_.rows.empty() || !next_.reads.empty()); }
  // A message that needs several values can lose one while another is fetched. Eviction then pauses
  // until it has all of them.
  bool may_evict() const;

  std::size_t measure_next();  // returns the bytes that the next fetch will load
  Missing start();
  // The caller processes what has waited, and then calls on_resumed().
  Fetch finish();
  void on_resumed() { is_resuming_ = false; }

 private:
  Partition* partition_;
  Fetch next_;
  Fetch current_;
  std::uint64_t id_ = 0;  // of the current fetch; 0: there is none
  std::size_t parked_bytes_ = 0;
  boost::unordered_flat_set<std::uint64_t> read_keys_;  // hashes
  bool is_resuming_ = false;
};

}  // namespace kvorum::dynamo
