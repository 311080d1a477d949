// The data directories that a restore fills. Unless it succeeds, they are left as they were.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "app/common/local_cluster/cluster_dir.h"
#include "app/common/local_cluster/cluster_ops.h"
#include "node/features/backup/restorer.h"

namespace CLI {
class App;
}

namespace kvorum::app {

struct TargetFlags {
  StartOptions cluster;  // `data` is a node's directory if `node` is given
  std::string config;
  std::uint32_t node = 0;
  std::vector<std::string> partitions;  // KEYSPACE=COUNT
};

void add_target_flags(CLI::App* verb, TargetFlags& flags);

class RestoreTarget {
 public:
  RestoreTarget(TargetFlags flags, kv::Divider::OnProgress on_progress)
      : flags_(std::move(flags)), on_progress_(std::move(on_progress)), dir_(flags_.cluster.data) {}
  RestoreTarget(const RestoreTarget&) = delete;
  RestoreTarget& operator=(const RestoreTarget&) = delete;
  ~RestoreTarget();

  // Frames come in the order of the file. The first one creates the directories.
  Result<void> add(const node::BackupFrame& frame);
  Result<void> finish();
  void print_next_steps() const;

 private:
  bool is_one_node() const { return flags_.node != 0; }
  Result<void> open(const node::BackupHeader& header);
  Result<ClusterConfig> choose_config(const node::BackupHeader& header) const;
  std::map<NodeId, std::filesystem::path> directories() const;
  Result<void> open_store(NodeId node, const std::filesystem::path& directory);

  TargetFlags flags_;
  kv::Divider::OnProgress on_progress_;
  ClusterDir dir_;
  ClusterConfig config_;
  std::vector<std::filesystem::path> created_;  // directories that did not exist
  std::vector<std::filesystem::path> filled_;   // data directories, which were empty
  std::vector<std::unique_ptr<store::Store>> stores_;
  std::map<NodeId, store::Store*> store_of_;
  std::optional<node::Restorer> restorer_;
};

}  // namespace kvorum::app
