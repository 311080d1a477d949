// How much of this machine's memory a node may use.
#pragma once

#include <cstdint>
#include <string>

namespace kvorum::app {

// What this process may take: the machine's memory, or less where a control group bounds it. Zero
// if nobody says. `root`: where /proc and /sys are.
std::uint64_t allowed_memory(const std::string& root = "");

// The lower of this process's limits on its address space and its data segment; UINT64_MAX: none.
std::uint64_t address_space_limit();
// A node's memory (0: unknown), lowered to what it can use under that limit.
std::uint64_t within_address_space(std::uint64_t node_memory, std::uint64_t limit);

}  // namespace kvorum::app
