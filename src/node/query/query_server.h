// Answers the queries of other nodes (model/query.h).
#pragma once

#include <optional>
#include <vector>

#include "model/query.h"
#include "node/auth/user_store.h"
#include "node/cluster/keyspaces.h"
#include "node/cluster/metadata.h"
#include "node/cluster/queries.h"
#include "node/leaderless/fencing.h"
#include "node/ordered/leadership.h"
#include "node/ordered/partitions.h"
#include "node/query/local_reader.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "node/session/walk.h"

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
  void send_answer(const Query& query, Result<Bytes> recorded);

  Deps deps_;
  bool holds_locked_ = false;
  std::vector<Query> held_queries_;
  std::vector<AskedWalk> asked_walks_;
};

}  // namespace kvorum::node
