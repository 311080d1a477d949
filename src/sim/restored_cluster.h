// A second cluster, of a random size and without faults, that is restored from a backup as
// `kvorum restore` does it.
#pragma once

#include "sim/backups.h"
#include "sim/caller.h"
#include "sim/cluster.h"

namespace kvorum::sim {

class RestoredCluster final : private Audience {
 public:
  RestoredCluster(const Cluster& original, const Trace::Sink& sink);

  // Its nodes must begin with the digests of the backup, and come to rest.
  void boot(const BackupFile& file);
  Caller& caller() { return caller_; }

 private:
  // Audience
  void reply(std::uint64_t conn, ByteView bytes) override { caller_.reply(conn, bytes); }
  void hung_up(std::uint64_t conn) override { caller_.hung_up(conn); }

  Result<void> fill_disks(const BackupFile& file);

  Cluster cluster_;
  Caller caller_{cluster_};
};

}  // namespace kvorum::sim
