// Opens a node's data directory with the settings of its cluster.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "app/config.h"
#include "store/store.h"

namespace kvorum::app {

// Whether a node has stored anything there.
bool is_data_directory(const std::string& path);

// For cluster = "auto": sets the id that the directory has, if any.
void adopt_stored_cluster_id(const std::string& path, ClusterConfig& config);

// Calls `change` while holding the database's lock; does nothing if another process holds it. This
// process must not have the database open.
void unless_in_use(const std::string& path, const std::function<void()>& change);

// Creates it if it does not exist. kLocked: another process has it open.
Result<std::unique_ptr<store::Store>> open_data_directory(const std::string& path,
                                                          const ClusterConfig& config);

}  // namespace kvorum::app
