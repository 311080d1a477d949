// Cancels the running splits that cannot finish. It acts only on the leader of group 0, and stores
// nothing: a new leader has the same table and the same reports.
#pragma once

#include <optional>
#include <string>

#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/split/reports.h"

namespace kvorum::node {

class SplitController {
 public:
  SplitController(Runtime& runtime, const ClusterModule& cluster, MetadataGroup& meta,
                  const SplitReports& reports)
      : runtime_(runtime), cluster_(cluster), meta_(meta), reports_(reports) {}

  void tick();

 private:
  std::optional<std::string> reason_to_cancel(const Keyspace& keyspace) const;

  Runtime& runtime_;
  const ClusterModule& cluster_;
  MetadataGroup& meta_;
  const SplitReports& reports_;
};

}  // namespace kvorum::node
