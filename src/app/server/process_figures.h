// What the system says of this process, for INFO.
#pragma once

#include <string>

#include "node/base/options.h"

namespace kvorum::app {

// `data`: a directory on the disk whose free space is told; empty: none is.
node::ProcessFigures process_figures(std::int64_t start_seconds, const std::string& data);
// The resident memory of this process, and the size and free space of the disk with `data`.
status::ResourceUsage resource_usage(const std::string& data);

}  // namespace kvorum::app
