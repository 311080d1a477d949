// While disks shorten scans (sim/engine/short_scans.h), requests RDB exports, which no other load
// does, and counts the short scans that were detected.
#pragma once

#include <cstdint>
#include <set>

#include "sim/engine/cluster.h"
#include "sim/engine/load.h"

namespace kvorum::sim {

class ShortScanDrill final : public Load {
 public:
  explicit ShortScanDrill(Cluster& cluster);

  void start() override;
  void report(Outcome& outcome) override;

 private:
  void request_export();

  Cluster& cluster_;
  Prng random_;
  std::uint64_t next_conn_ = kFirstExportConn;
  std::set<std::uint64_t> open_;
};

}  // namespace kvorum::sim
