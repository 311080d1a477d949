#include "sim/corners.h"

#include <iterator>
#include <string_view>

#include "base/check.h"
#include "base/words.h"
#include "sim/corner_table.h"

namespace kvorum::sim {
namespace {

constexpr std::uint64_t kCornerEvery = 4;

Options options_of(const Corner& corner, std::uint64_t seed) {
  Options options;
  options.seed = seed;
  for (const auto text : {kAllCorners, corner.settings}) {
    for (const auto word : split_words(text)) {
      CHECK(set(options, word).has_value(), "{}", word);
    }
  }
  return options;
}

}  // namespace

std::optional<Options> corner_of(std::uint64_t seed) {
  if (seed % kCornerEvery != 0) {
    return std::nullopt;
  }
  return options_of(kRareCorners[(seed / kCornerEvery - 1) % std::size(kRareCorners)], seed);
}

std::optional<Options> corner_named(std::string_view name, std::uint64_t seed) {
  for (const auto& corner : all_corners()) {
    if (corner.name == name) {
      return options_of(corner, seed);
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::sim
