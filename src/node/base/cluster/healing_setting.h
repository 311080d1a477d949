// The setting replace-replicas-after (docs/operating/healing.md).
#pragma once

#include <functional>
#include <string>

#include "base/time.h"
#include "node/base/cluster/settings.h"

namespace kvorum::node {

Settings::Definition healing_setting(std::function<void(Duration)> apply);
// As CONFIG GET reports it: "0", "90s" or "10m".
std::string format_healing_limit(Duration limit);
// The settings that a new cluster stores at bootstrap. They turn healing on, whereas an upgraded
// cluster keeps the default of 0.
Bytes settings_of_new_cluster();

}  // namespace kvorum::node
