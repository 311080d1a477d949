// While disks shorten scans (sim/engine/short_scans.h), requests RDB exports, which no other load
// does, and counts the short scans that were detected.
#pragma once

#include <cstdint>
#include <set>

#include "sim/engine/load.h"

namespace kvorum::sim {

class ShortScanDrill final : public Load {
 public:
  explicit ShortScanDrill(World& world) : Load(world, "exports") {}

  void start() override;
  void report(Outcome& outcome) override;

 private:
  void request_export();

  std::uint64_t next_conn_ = kFirstExportConn;
  std::set<std::uint64_t> open_;
};

}  // namespace kvorum::sim
