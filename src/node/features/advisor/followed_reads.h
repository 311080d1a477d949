// Finds out what happens to a key after a sampled read: whether a miss is filled, and whether a
// value is overwritten. It watches the local replica, which gets the writes of all nodes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "node/features/advisor/local_keys.h"
#include "node/features/advisor/observations.h"

namespace kvorum::node {

class FollowedReads {
 public:
  struct Read {
    LocalKeys::Place place;
    std::uint64_t weight = 1;
    bool returns_value = true;
    LocalKeys::State returned;
    LocalKeys::State local;  // when the read arrived
  };

  FollowedReads(const LocalKeys& keys, Observations& observations)
      : keys_(keys), observations_(observations) {}

  // Returns false if there is no room.
  bool add(ConnId conn, ByteView key, const Read& read, Instant now);
  // Whether the connection may have had a sampled read in the last second.
  bool has_just_read(ConnId conn, Instant now) const {
    return now < reading_until_[conn.value() % reading_until_.size()];
  }
  bool may_have(ByteView key) { return entries_near(std::hash<ByteView>()(key)) > 0; }
  // Before the write runs. `stores`: it neither deletes the key nor only changes its TTL.
  void on_write(ConnId conn, PartitionId keyspace, ByteView key, bool stores, Instant now);
  // Counts the keys that have changed, and forgets old reads.
  void check(Instant now);
  void clear();

 private:
  struct Entry {
    Read read;
    Bytes key;
    Instant expires_at;
    SampledCount misses;  // several tasks may share the connection, and each fills the key
  };
  using Entries = std::map<std::pair<std::size_t, ConnId>, Entry>;  // first by the key's hash

  static std::size_t bytes_for(ByteView key);
  // Returns whether the key has a value that is newer than the read.
  bool count_if_written(const Entry& entry, const std::optional<LocalKeys::State>& state);
  void count_written(const Entry& entry);
  Entries::iterator erase(Entries::iterator entry);
  std::uint16_t& entries_near(std::size_t hash) { return counts_[hash % counts_.size()]; }

  const LocalKeys& keys_;
  Observations& observations_;
  Entries entries_;
  std::size_t bytes_ = 0;
  std::array<std::uint16_t, 8192> counts_{};  // spares most writes a search
  std::array<Instant, 256> reading_until_{};  // connections share slots
};

}  // namespace kvorum::node
