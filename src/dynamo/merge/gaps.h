// Receives the records and deltas of partitions with conflict=merge, and holds deltas that arrive
// before a write on which they build.
//
// That write is usually on its way from a third replica. If it does not come, the record is fetched
// from the delta's sender. A message is acknowledged, and advances a cover, only when all of it is
// merged.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "dynamo/partitions.h"

namespace kvorum::dynamo {

class Gaps {
 public:
  Gaps(Self& self, Partitions& partitions) : self_(self), partitions_(partitions) {}

  void on_rows(Partition& partition, const Message& message);
  // As Partitions::follow(), but after the sender's earlier messages that are held here.
  void follow(const Message& message) {
    senders_.empty() ? partitions_.follow(message) : follow_in_order(message);
  }
  // Applies the deltas whose records have changed, fetches records, and gives up on old deltas.
  void retry();
  std::size_t held_bytes() const { return bytes_; }
  Instant wake_at() const { return wake_at_; }

 private:
  struct Pending {  // a message of which some deltas are held
    Message head;   // without its rows
    Instant arrived;
    std::size_t deltas = 0;
    bool failed = false;
  };
  struct Held {
    Bytes delta;
    std::shared_ptr<Pending> message;
  };
  struct Gap {
    std::map<NodeId, std::deque<Held>> by_sender;
    std::uint64_t print = 0;  // of the record at the last attempt
    Instant next_fetch;
  };
  using Key = std::pair<PartitionId, Bytes>;

  bool take(Partition& partition, const RowList::Item& item, const Message& message,
            std::shared_ptr<Pending>& pending);
  void follow_in_order(const Message& message);
  bool is_wanted(const Partition* partition, const Pending& pending) const;
  bool apply_first(Partition& partition, ByteView key, std::deque<Held>& held);
  void release_first(Partition* partition, std::deque<Held>& held, bool merged);
  void fetch(Partition& partition, ByteView key, Gap& gap);

  Self& self_;
  Partitions& partitions_;
  std::map<Key, Gap> gaps_;
  // Each sender's messages from the first one that is held, in the order of their arrival.
  std::map<NodeId, std::deque<std::shared_ptr<Pending>>> senders_;
  std::size_t bytes_ = 0;
  Instant wake_at_ = Instant::max();
};

}  // namespace kvorum::dynamo
