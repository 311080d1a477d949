// What somebody who forms a cluster says about its keyspace `main`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/error.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"

namespace kvorum {

// What is said about the keyspace `main`, by flags or by the file; the rest follows from it.
struct MainWords {
  std::optional<std::string> level = {};
  std::optional<std::uint32_t> partitions = {};
  std::optional<std::uint32_t> n = {}, w = {}, r = {};
  std::optional<std::string> conflict = {}, durability = {}, conditions = {};
};

// linearizable, lease, sequential, prefix (ordered), or eventual, one, causal, quorum, all and
// counts (leaderless). Otherwise the error says why not.
Result<Level> parse_main_level(const std::string& word);
Result<Keyspace> describe_main(const MainWords& words, std::size_t members);

}  // namespace kvorum
