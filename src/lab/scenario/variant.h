// What `kvorum run --level` and `--compare` vary: a level, and settings of its keyspace.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "lab/scenario/scenario.h"
#include "model/main_words.h"

namespace kvorum::lab {

struct Variant {
  std::string name;  // "quorum", "eventual+conflict=siblings"
  Level level;
  MainWords settings;   // those that replace the scenario's; without a level
  bool tokens = false;  // it ends with kTokensSuffix, which is not part of `name`
};

// Labels the rows of a comparison whose clients pass session tokens, and requests such a row.
inline constexpr const char* kTokensSuffix = "+tokens";

// A level, followed by any number of "+setting=value", and optionally by kTokensSuffix.
Result<Variant> parse_variant(std::string_view text);
// Variants separated by commas. A comma that can be part of a level, as in "w=2,r=2", is.
// Ranges, as in "w=1..3,r=1..3", stand for every pair of their counts.
Result<std::vector<Variant>> parse_variants(std::string_view list);

inline constexpr std::string_view kDefaultVariants = "eventual,sequential,linearizable";
// One level of each kind.
inline constexpr std::string_view kAllVariants =
    "eventual,session,causal,quorum,all,prefix,bounded:200ms,sequential,lease,linearizable";

// As at_level(), with the variant's settings. Fails if no keyspace can have them.
Result<Scenario> apply_variant(Scenario scenario, const Variant& variant);

// Whether `strong` guarantees all that `weak` does, with so many replicas of each key. This is a
// partial order: neither of `session` and `quorum` implies the other.
bool implies(const Level& strong, const Level& weak, std::uint32_t replicas);

}  // namespace kvorum::lab
