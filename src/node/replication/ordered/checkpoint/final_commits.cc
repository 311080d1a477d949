#include "node/replication/ordered/checkpoint/final_commits.h"

#include <algorithm>

#include "model/cluster/meta.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void FinalCommits::store() {
  is_due_ = false;
  for (const auto& [id, partition] : partitions_) {
    const auto commit = partition->raft().commit();
    if (id != kMetaPartition && partition->raft().stored_commit() < commit) {
      partition->mutable_raft().store_commit();
      awaited_.emplace_back(id, commit);
    }
  }
}

bool FinalCommits::is_done() const {
  return !is_due() && std::ranges::all_of(awaited_, [this](const auto& awaited) {
    const auto* const partition = partitions_.find(awaited.first);
    return partition == nullptr || partition->raft().stored_commit() >= awaited.second;
  });
}

}  // namespace kvorum::node
