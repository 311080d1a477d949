// A second cluster, of a random size and without faults, that is restored from a backup as
// `kvorum restore` does it.
#pragma once

#include "sim/engine/caller.h"
#include "sim/engine/cluster.h"
#include "sim/loads/backup/backups.h"

namespace kvorum::sim {

class RestoredCluster final : private Audience {
 public:
  RestoredCluster(const Cluster& original, const Trace::Sink& sink);

  // Its nodes must begin with the digests of the backup, and come to rest.
  void boot(const BackupFile& file);
  Caller& caller() { return caller_; }

 private:
  Result<void> fill_disks(const BackupFile& file);
  void check_replicas(const BackupFile& file);

  Cluster cluster_;
  Caller caller_{cluster_};
};

}  // namespace kvorum::sim
