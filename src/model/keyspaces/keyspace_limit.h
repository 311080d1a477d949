// The keyspace options maxmemory= and maxmemory-policy=.
#pragma once

#include <span>

#include "base/bytes.h"
#include "base/error.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum {

bool is_limit_option(ByteView option);
// Applies the two in any order, and skips all other options.
Result<void> apply_limit_options(std::span<const ByteView> options, Keyspace& keyspace);

// The line "+maxmemory 1048576 allkeys-lru" of the keyspace table. Empty under the shared limit.
Bytes encode_limit(const Keyspace& keyspace);
// Takes that line without its first word.
bool decode_limit(ByteView line, Keyspace& keyspace);

}  // namespace kvorum
