// Opens a node's data directory with the settings of its cluster.
#pragma once

#include <memory>
#include <string>

#include "app/config.h"
#include "store/store.h"

namespace kvorum::app {

// Whether a node has stored anything there.
bool is_data_directory(const std::string& path);

// Creates it if it does not exist.
Result<std::unique_ptr<store::Store>> open_data_directory(const std::string& path,
                                                          const ClusterConfig& config);

}  // namespace kvorum::app
