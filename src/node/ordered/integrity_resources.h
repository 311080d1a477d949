// Gives the digest check of each partition access to the node's budgets, version and log.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "node/cluster/version_gate.h"
#include "node/options.h"
#include "node/ordered/integrity.h"
#include "node/resources/disk_budget.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"

namespace kvorum::node {

class IntegrityResources final : public Integrity::Resources {
 public:
  IntegrityResources(Runtime& runtime, DiskBudget& disk, MemoryBudget& memory,
                     const VersionGate& version)
      : runtime_(runtime), disk_(disk), memory_(memory), version_(version) {}

  std::size_t memory_left() const override { return memory_.available(); }
  bool disk_is_low() const override { return disk_.is_low(); }
  bool take_disk_room(std::uint64_t bytes) override { return disk_.reserve(bytes); }
  bool may_write(std::uint32_t version) const override { return version_.allows(version); }
  void note(LogLevel level, std::string text) override { runtime_.log(level, std::move(text)); }

 private:
  Runtime& runtime_;
  DiskBudget& disk_;
  MemoryBudget& memory_;
  const VersionGate& version_;
};

}  // namespace kvorum::node
