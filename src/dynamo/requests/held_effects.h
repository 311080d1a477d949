// Keeps a causal write on this node until the log has its causes.
//
// A pipelined write begins while the ones ahead of it, its causes, are not logged yet. If its
// record reached another node and this one then crashed, the effect would survive without them.
//
// So all of the core's messages wait for that batch, in their order, as if the links were slow: a
// message that overtook others would look like a loss (cover.cc). Once the batch is overdue, only
// the messages with the record of an effect keep waiting.
#pragma once

#include <boost/container/flat_set.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "dynamo/message.h"

namespace kvorum::dynamo {

struct Self;

// Invariants:
//  - No message with a record of an added key is released before the batches that were issued up to
//    the next drain() are logged.
//  - The tickets of `waits_` do not decrease.
//  - `overdue_keys_` is empty, or includes the keys of all waits.
class HeldEffects {
 public:
  explicit HeldEffects(const Self& self) : self_(self) {}

  // A write of this key begins, and may depend on every write that this node has stamped.
  void add(PartitionId partition, ByteView key);
  bool is_overdue() const { return !overdue_keys_.empty(); }
  // Whether the key's record waits for an overdue batch, and would hold up any message with it.
  bool blocks(PartitionId partition, ByteView key) const;

  void on_logged(std::uint64_t ticket) { logged_ = ticket; }
  // Replaces this iteration's messages by those that may leave. `ticket` is the last batch's.
  void drain(std::uint64_t ticket, std::vector<Message>& messages);
  Instant wake_at() const;

 private:
  using Key = std::pair<PartitionId, std::uint64_t>;  // with its hash
  struct Wait {
    std::uint64_t ticket = 0;
    Instant overdue_at;
    std::vector<Key> keys;
    std::vector<Message> messages;
  };

  void release_logged(std::vector<Message>& out);
  void become_overdue(std::vector<Message>& out);
  bool has_effect(const Message& message) const;

  const Self& self_;
  std::uint64_t logged_ = 0;
  std::vector<Key> new_keys_;  // of this iteration
  std::deque<Wait> waits_;
  boost::container::flat_set<Key> overdue_keys_;
  std::size_t late_bytes_ = 0;  // of the messages that have joined since the batch became overdue
};

}  // namespace kvorum::dynamo
