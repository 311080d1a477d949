// Hinted handoff: what a replica that is down should have got (DeCandia et al., 4.6).
//
// A replica's hint is only the key; what its table holds when the other is back is sent, so a hint
// never brings back what was deleted meanwhile. A stand-in keeps the row itself, in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "dynamo/partitions.h"

namespace kvorum::dynamo {

class Hints {
 public:
  Hints(Self& self, Partitions& partitions) : self_(self), partitions_(partitions) {}

  std::size_t size() const { return count_; }
  std::size_t memory_bytes() const { return bytes_; }
  // `row`: a stand-in's; empty: our own table has it.
  void keep(NodeId node, const Partition& partition, ByteView key, Bytes row);
  void on_rows(const Message& message);  // we stand in for somebody
  // The placement has changed. What a stand-in keeps for a node that has left goes to a replica.
  void readdress(const Partition& partition);
  // The next of them, if the node is up and has acknowledged the last.
  void send(NodeId node);
  void on_rows_done(NodeId node, std::uint64_t id);
  void moving(NodeId node, Instant sent_after);  // as Rounds::moving()
  void expire();
  Instant wake_at() const;

 private:
  struct Hint {
    Instant expires;
    Generation generation;
    Bytes row;
    bool under_way = false;
  };
  using Key = std::pair<PartitionId, Bytes>;
  struct Flight {  // to one node
    std::uint64_t id = 0;
    Instant sent;
    Instant deadline;
    std::vector<Key> keys;
    Duration round_trip{};  // of the flight before it
  };
  // Merges it with the one that is kept already. False: it is malformed.
  bool keep_row(NodeId node, const Partition& partition, ByteView key, ByteView bytes);
  void drop_expired();
  void forget(NodeId node, const Key& key);

  Self& self_;
  Partitions& partitions_;
  std::map<NodeId, std::map<Key, Hint>> hints_;
  std::map<NodeId, Flight> flights_;
  std::size_t count_ = 0;
  std::size_t bytes_ = 0;
  Instant look_at_ = Instant::max();  // when some may have expired
  std::pair<NodeId, Key> look_from_;  // where the search for them continues
};

}  // namespace kvorum::dynamo
