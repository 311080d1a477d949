// Goes through the leaderless partitions for a backup, one merged page at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/backup/replica_pages.h"
#include "node/cluster/module.h"
#include "node/runtime.h"

namespace kvorum::node {

class LeaderlessCopy {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    PageReader& pages;
  };
  struct Page {
    PartitionId partition;
    MergedPage merged;
  };

  LeaderlessCopy(const Deps& deps, const KeyspaceTable& keyspaces, ConnId conn);

  bool is_done() const { return remaining_.empty(); }
  // Returns nothing while it waits for replicas; the connection is then woken.
  Result<std::optional<Page>> next_page();
  // One for each keyspace and node whose replicas were not read completely.
  std::vector<std::string> warnings() const;

 private:
  void ask_replicas(const Keyspace& keyspace);
  // Returns whether this node's replica has answered.
  bool read_own_replica(const Keyspace& keyspace);
  Result<void> take_answers(const Keyspace& keyspace);
  void add_page(const Keyspace& keyspace, NodeId node, ReplicaPage page);
  void note_missing(const Keyspace& keyspace, NodeId node, ByteView reason);

  Deps deps_;
  ConnId conn_;
  std::deque<PartitionId> remaining_;
  std::uint64_t first_hash_ = 0;
  std::set<NodeId> silent_;  // not asked again, since each page would wait for them
  std::map<std::pair<std::string, NodeId>, std::string> missing_;

  // Of the current page.
  bool asked_ = false;
  bool reads_own_ = false;
  bool has_waited_ = false;
  std::vector<ReplicaPage> pages_;
};

}  // namespace kvorum::node
