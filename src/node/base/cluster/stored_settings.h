// Reads what BootstrapSettings has stored, before a node starts.
#pragma once

#include "base/error.h"
#include "node/base/options.h"
#include "store/store.h"

namespace kvorum::node {

// The bootstrap settings that the node's configuration has named, with their last accepted values.
Result<SettingValues> read_bootstrap_settings(const store::Store& store);

}  // namespace kvorum::node
