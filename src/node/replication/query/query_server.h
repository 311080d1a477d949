// Answers the queries of other nodes (model/cluster/query.h).
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "model/cluster/query.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/queries.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/range_read.h"
#include "node/base/session/walk.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/ordered/leadership/leadership.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/query/local_reader.h"

namespace kvorum::node {

class QueryServer {
 public:
  struct Deps {
    Runtime& runtime;
    MemoryBudget& memory;
    const Metadata& metadata;
    Queries& queries;
    const Keyspaces& keyspaces;
    UserStore& users;
    Partitions& partitions;
    Leadership& leadership;
    const Fencing& fencing;
    LocalReader& reader;
    RangeReader& ranges;
  };

  explicit QueryServer(const Deps& deps) : deps_(deps) {}

  void on_query(const Query& query);
  // Retries the queries that wait for a value from disk, or for newer metadata.
  void retry_held();
  // The same, if one of them has met a locked partition.
  void retry_locked();
  // Scans one slice for each query that reads many keys.
  void continue_scans();

 private:
  // Whether the value that the query reads is in memory. If not, it is fetched.
  bool fetch_value(const Query& query);
  // Whether this node has the metadata that the query waits for. If not, it catches up.
  bool has_metadata(const Query& query);
  // Returns the recorded reply, or none if a scan will send it later.
  Result<std::optional<Bytes>> evaluate(const Query& query);
  // Answers once its partitions are read, and then returns true.
  bool continue_range(const Query& query, RangeRead& read);
  void send_answer(const Query& query, Result<Bytes> recorded);

  Deps deps_;
  bool holds_locked_ = false;
  std::vector<Query> held_queries_;
  std::vector<AskedWalk> asked_walks_;
  std::vector<std::pair<Query, RangeRead>> asked_ranges_;  // that wait for an index
};

}  // namespace kvorum::node
