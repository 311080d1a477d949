// Follows the keys of keyspaces with conflict=merge on every replica. It records what each replica
// shows after each change, and which writes the faults have destroyed.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "sim/engine/cluster.h"
#include "sim/loads/merge/merge_history.h"

namespace kvorum::sim {

class MergeReplicas {
 public:
  // Keys are identified by their position in `keys`, which may grow.
  MergeReplicas(Cluster& cluster, std::deque<MergeHistory>& keys)
      : cluster_(cluster), keys_(keys) {}

  void on_start(const Server& server);
  void on_iteration(const Server& server);
  void on_retired(const Server& server);
  void on_acknowledged(std::size_t key, std::size_t write, Share share);
  // When the cluster is at rest.
  void check_equal(std::size_t key);

  std::map<std::string, std::uint64_t> counts() const;

 private:
  // One key on one node, since the node has started or received the partition.
  struct Copy {
    std::uint64_t print = 0;
    dynamo::Context context;
    dynamo::Context covered;        // by all its contexts so far
    std::optional<WriteSet> shown;  // empty while the record has only been cold
    WriteSet shown_before;
  };
  struct Process {
    Incarnation disk;
    Incarnation replica;
    Index metadata;
    std::uint64_t deltas_held = 0;
    // The digest and the number of cold records, at the last inspection.
    std::map<PartitionId, std::pair<std::uint64_t, std::size_t>> tables;
    std::map<std::size_t, Copy> copies;
    std::map<std::size_t, dynamo::Context> ever_covered;  // also before restarts
  };

  void begin_process(const Server& server, bool same_disk);
  void note_metadata(const Server& server);
  void inspect(const Server& server);
  void inspect_key(NodeId node, std::size_t index, const dynamo::Table& table);
  ElementValues values_of(const dynamo::MergeRecord& record, std::size_t key);
  void check_entries(NodeId node, MergeHistory& key, const dynamo::MergeRecord& record);
  void note_losses();
  void note_loss(std::size_t key, std::size_t index);
  void fail(const char* invariant, const std::string& why);

  Cluster& cluster_;
  std::deque<MergeHistory>& keys_;
  std::map<NodeId, Process> processes_;
  std::set<NodeId> given_up_;  // fenced, or skipped by a move
  bool lost_power_ = false;    // on any node
  bool lost_copy_ = false;     // other than by a crash
  std::size_t fewest_replicas_ = SIZE_MAX;
  std::set<std::size_t> folded_keys_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace kvorum::sim
