// Reads with conflict=merge on a node that holds no replica. They go to one that does, because the
// reply is usually much smaller than the record. A read may run twice, so a silent replica is
// simply followed by the next.
#pragma once

#include <cstdint>
#include <map>

#include "dynamo/partitions.h"

namespace kvorum::dynamo {

class Reads;

class Queries {
 public:
  Queries(Self& self, Partitions& partitions, Reads& reads)
      : self_(self), partitions_(partitions), reads_(reads) {}

  void forward(const Partition& partition, const ReadRequest& request, Instant deadline);
  void on_query(const Message& message);
  void on_query_done(const Message& message);
  // Sends the results of this iteration that other nodes have asked for.
  void send_results();

  std::size_t open() const { return open_.size(); }
  bool has(std::uint64_t id) const { return open_.contains(id); }
  // False if the id is not that of a query.
  bool ask_again(std::uint64_t id);
  bool expire(std::uint64_t id);

 private:
  struct Query {
    ReadRequest request;
    Instant sent;
    Instant deadline;
    std::size_t turn = 0;  // selects the replica
    Nodes asked = {};
    Nodes queued_at = {};  // those of them that are known to be sending earlier answers
  };

  bool send(const Partition& partition, std::uint64_t id, Query& query);
  void restart_timeouts(const Message& answer);  // as Reads::restart_timeouts()

  Self& self_;
  Partitions& partitions_;
  Reads& reads_;
  std::map<std::uint64_t, Query> open_;
  std::map<std::pair<NodeId, std::uint64_t>, PartitionId> served_;  // by asker and its id
};

}  // namespace kvorum::dynamo
