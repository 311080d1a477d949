// How many I/O threads a node starts if nobody has set the number.
#pragma once

#include <cstddef>
#include <string>

namespace kvorum::app {

// The cores in this process's CPU affinity mask.
std::size_t affinity_cores();

// `cores`, or the whole cores that a control group's CPU quota allows, if those are fewer. `root`:
// where /proc and /sys are.
std::size_t cores_within_quota(std::size_t cores, const std::string& root = "");

// For one of so many nodes that share these cores.
std::size_t default_io_threads(std::size_t cores, std::size_t nodes);

}  // namespace kvorum::app
