// What a node's rows may take of this machine's memory where nobody named a budget.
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

// Of a node with so much memory, the budget for rows; the rest is for what is not counted as rows.
std::uint64_t memory_share(std::uint64_t node_memory);

// What keys may take on a node with so much memory and this budget (0: none). Zero: no limit.
std::uint64_t key_memory(std::uint64_t node_memory, std::uint64_t budget);
// What one command may take on a node with so much memory and this budget (0: none).
std::uint64_t command_memory(std::uint64_t node_memory, std::uint64_t budget);
// What all clients of such a node may take together.
std::uint64_t client_memory(std::uint64_t node_memory, std::uint64_t budget);

}  // namespace kvorum::app
