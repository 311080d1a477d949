// The settings that are fixed, or that apply to one node.
#pragma once

#include <cstdint>

#include "node/base/cluster/metadata.h"
#include "node/base/cluster/settings.h"
#include "node/base/options.h"
#include "node/base/session/sessions.h"
#include "node/reporting/stats/slow_log.h"

namespace kvorum::node {

struct NodeSettings {
  const Options& options;
  const Metadata& metadata;
  Sessions& sessions;
  SlowLog::Settings& slow_log;
  std::int64_t& busy_threshold_ms;
  std::int64_t& max_tracked_keys;
};

void define_node_settings(Settings& settings, const NodeSettings& node);

}  // namespace kvorum::node
