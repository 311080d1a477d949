// The features that a run uses beside its clients and faults: backups, eviction, the script
// catalog, policies, disk replacement, and recovery from a lost majority.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "sim/drills/disaster.h"
#include "sim/drills/disk_replacement.h"
#include "sim/engine/caller.h"
#include "sim/loads/backup/backups.h"
#include "sim/loads/backup/ledger.h"
#include "sim/loads/cache/cache_load.h"
#include "sim/loads/catalog/catalog_load.h"
#include "sim/loads/policy/policy_load.h"

namespace kvorum::sim {

// Turns off the clients and faults whose checks cannot hold together with the run's features.
Options without_conflicts(Options options);

class Features {
 public:
  Features(Cluster& cluster, Nemesis& nemesis, Operator& members, Trace::Sink sink);

  Caller& caller() { return caller_; }
  // Starts them, and runs the simulation for long enough for them to happen. Returns the end of the
  // faults, which a recovery postpones.
  Instant run(Instant faults_end, const std::function<void()>& on_disaster);
  void stop();
  // Checks further data in the cluster that was restored from the backup.
  using OnRestored = std::function<void(Caller& caller, const BackupFile& file)>;
  // When the cluster is at rest.
  void check(const OnRestored& on_restored);

  const Loss& loss() const { return disaster_.loss(); }
  bool lost_table() const { return disaster_.lost_table(); }
  // What the checker can require of the clients' history in `main`. A restored backup adds a read
  // of each key.
  std::vector<HistoryRecord> adjust(std::vector<HistoryRecord> history) const;
  std::map<std::string, std::uint64_t> counts() const;

 private:
  void check_ledger(const Ledger::Contents& contents);
  void check_restore(const BackupFile& file, const Ledger::Contents& surviving,
                     const OnRestored& on_restored);

  Cluster& cluster_;
  const Options& options_;
  Trace::Sink sink_;
  Caller caller_;
  Disaster disaster_;
  Ledger ledger_;
  Backups backups_;
  CacheLoad cache_;
  CatalogLoad catalog_;
  PolicyLoad policies_;
  DiskReplacement replacement_;
  std::vector<Load*> loads_;  // those that the options enable
  std::vector<HistoryRecord> restored_reads_;
  std::uint64_t restores_ = 0;
};

}  // namespace kvorum::sim
