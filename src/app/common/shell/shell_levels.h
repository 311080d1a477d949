// The consistency levels that the shell accepts, and those that it suggests after a typo.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "wire/reply_parser.h"

namespace kvorum::app {

// Which course's conventions apply.
enum class Rules : unsigned char {
  kPlain,  // as in KV.AT: 1 is one, 9 is all
  k2015,   // 1 linearizable, 2 sequential, 3 w=1,r=1, 4 w=2,r=2; letters name nodes
};

// The level as a node takes it. None: there is no such level.
std::optional<Bytes> level_word(ByteView typed, Rules rules);

// "try ...", with the levels that a keyspace serves. `keyspace` is its KV.KEYSPACE DESCRIBE; after
// any other reply, all levels are named. `nodes` is how many the cluster has at least.
std::string suggest_levels(const wire::Reply& keyspace, std::size_t nodes, Rules rules);

// What a `bounded` level that does not parse needs. Empty for other levels.
std::optional<std::string> bound_hint(ByteView typed);

}  // namespace kvorum::app
