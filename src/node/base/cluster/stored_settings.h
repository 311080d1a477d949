// Reads what BootstrapSettings has stored, before a node starts.
#pragma once

#include <string>

#include "base/error.h"
#include "node/base/options.h"
#include "store/store.h"

namespace kvorum::node {

// The bootstrap settings that the node's configuration has named, and max_value_bytes, with their
// last accepted values.
Result<SettingValues> read_bootstrap_settings(const store::Store& store);

// Why a node does not start with this setting. `present` is what the cluster has, and `command`
// changes that; it is empty if nothing does.
Error refuse_changed_setting(const std::string& name, const std::string& value,
                             const std::string& present, const std::string& command = {});

}  // namespace kvorum::node
