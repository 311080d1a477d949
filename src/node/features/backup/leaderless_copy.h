// Goes through the leaderless partitions for a backup, one merged page at a time. It asks distant
// replicas for pages ahead, so the pages of different partitions may alternate.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/features/backup/page_plan.h"
#include "node/features/backup/replica_pages.h"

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

  // Of the `probed` keyspaces, it reads only enough for may_have_keys(), and returns empty pages.
  LeaderlessCopy(const Deps& deps, const KeyspaceTable& keyspaces, ConnId conn,
                 std::set<std::string> probed = {});

  bool is_done() const { return plan_.empty() && asked_.empty(); }
  // Returns nothing while it waits for replicas; the connection is then woken. A long wait
  // yields empty pages, so that the client does not give up.
  Result<std::optional<Page>> next_page();
  // Forgets the open queries.
  void close() { deps_.cluster.queries.take(owner_); }
  void drain();
  // A long message from or to the peer is making progress, and its page may be that or behind it.
  void on_transfer(NodeId peer, Instant since);
  bool may_have_keys(const std::string& keyspace) const { return with_keys_.contains(keyspace); }
  // One for each replica that was not read completely and may alone have an acknowledged write.
  std::vector<std::string> warnings() const;

 private:
  struct AskedRange {
    PagePlan::Range range;
    std::uint64_t last_hash = 0;     // where its pages end at the latest
    std::size_t expected_bytes = 0;  // from all other replicas
    bool reads_own = false;
    std::vector<std::pair<NodeId, std::uint64_t>> queries = {};
    std::vector<NodeId> unasked = {};  // their link is down, or a message was lost
    int attempts = 0;
  };

  // Asks for the next range, if the window and the pace allow it. Returns whether it did.
  bool ask_next();
  void ask_replicas(AskedRange& asked);
  void ask_again(NodeId node);
  bool is_gone(NodeId node) const;
  // Whether the oldest range has all the answers that it will get.
  bool is_settled() const;
  bool is_keepalive_due() const;
  // Returns whether this node's replica has answered.
  bool read_own_replica(const Keyspace& keyspace);
  // Returns false if a replica found the page too large to be read ahead.
  bool take_answers(const Keyspace& keyspace, AskedRange& asked);
  Result<Page> merge(const Keyspace& keyspace, const PagePlan::Range& range);
  void add_page(const Keyspace& keyspace, NodeId node, ReplicaPage page);
  void note_missing(const Keyspace& keyspace, NodeId node, ByteView reason);

  Deps deps_;
  ConnId conn_;
  std::set<std::string> probed_;
  // The connection may run other commands between two pieces, so the queries have their own owner.
  ConnId owner_{~conn_.value()};
  PagePlan plan_;
  std::deque<AskedRange> asked_;  // oldest first
  raft::TransferWindows::Share share_{&deps_.runtime.windows()};
  Instant ask_at_ = Instant::min();
  Timer pause_{deps_.runtime.timers()};
  std::set<NodeId> silent_;  // not asked again, since each page would wait for them
  std::map<std::pair<std::string, NodeId>, std::string> missing_;
  std::set<std::string> with_keys_;
  std::set<std::string> without_quorum_;  // at least W replicas of some page were missing
  std::optional<Instant> waits_since_;    // the client, for its next page
  std::optional<Instant> keepalive_at_;

  // Of the oldest range.
  std::optional<Instant> deadline_;  // once the client waits for it
  bool needs_wake_ = false;
  bool has_waited_ = false;
  std::vector<ReplicaPage> pages_;
};

}  // namespace kvorum::node
