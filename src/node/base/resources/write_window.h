// The large writes that a node lets the cluster send to it (docs/internals/large-writes.md). They
// are admitted in the order of their requests, while they fit into the window and into the node's
// free work memory. One of any size fits into an empty window, unless the node is behind.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace kvorum::node {

class WriteWindow {
 public:
  struct WriteId {
    NodeId origin;
    std::int64_t number = 0;

    friend bool operator==(const WriteId&, const WriteId&) = default;
  };

  // A request that is not repeated within this time ends.
  static constexpr Duration kLease = 3s;
  // A node that stays behind admits one window per interval while it has the memory, so that a slow
  // disk or link does not stop the majority.
  static constexpr Duration kSlowInterval = 2s;
  static constexpr std::size_t kMaxRequests = 4096;

  explicit WriteWindow(std::size_t bytes) : bytes_(bytes) {}

  // Adds or renews a request. Returns whether it has been admitted before.
  bool request(WriteId id, std::size_t bytes, Instant now);
  void release(WriteId id);
  void release_all(NodeId origin);
  void expire(Instant now);
  bool has_waiting() const { return !requests_.empty() && !requests_.back().is_admitted; }
  std::size_t admitted_bytes() const;
  // Returns those that may start now. The node has memory for further writes of `room` bytes.
  // `is_behind`: earlier writes have not reached the disk, the table or the other replicas yet.
  std::vector<WriteId> admit(std::size_t room, bool is_behind, Instant now);

 private:
  struct Entry {
    WriteId id;
    std::size_t bytes = 0;
    Instant expires_at;
    bool is_admitted = false;
  };

  std::size_t bytes_;
  std::vector<Entry> requests_;  // oldest first, and so the admitted ones before the others
  std::optional<Instant> held_since_;
  std::size_t slow_credit_ = 0;  // bytes that may be admitted although the node is behind
};

}  // namespace kvorum::node
