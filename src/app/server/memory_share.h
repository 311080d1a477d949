// What a node's rows may take of this machine's memory where nobody named a budget.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kvorum::app {

// What this process may take: the machine's memory, or less where a control group bounds it. Zero
// if nobody says. `root`: where /proc and /sys are.
std::uint64_t allowed_memory(const std::string& root = "");

// Of so much memory for so many nodes, one node's budget for rows; the rest is for what is not
// counted as rows.
std::uint64_t memory_share(std::uint64_t allowed, std::size_t nodes);

// What one command may take on a node with so much memory and this budget (0: none).
std::uint64_t command_memory(std::uint64_t node_memory, std::uint64_t budget);

}  // namespace kvorum::app
