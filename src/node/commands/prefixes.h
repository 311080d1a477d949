// KV.AT, KV.CONTEXT, KV.IF and KV.RECEIPT, which stand before a command and may nest. So does
// KV.LISTING, with which the HTTP port asks for a SCAN that honours its level (query/listing.h).
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "dynamo/version.h"
#include "model/command.h"
#include "model/level.h"

namespace kvorum::node {

struct Wrappers {
  std::optional<Level> level;
  std::optional<dynamo::Context> context;
  std::optional<std::uint64_t> if_version;  // packed; 0: the row must not be there
  bool receipt = false;
  bool listing = false;
};

// Removes the prefixes from `args`.
Result<void> unwrap(std::span<const ByteView>& args, Wrappers& around);
// Makes the condition of KV.IF a part of the command.
Result<void> condition(const Wrappers& around, Command& command);

}  // namespace kvorum::node
