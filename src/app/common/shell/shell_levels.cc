#include "app/common/shell/shell_levels.h"

#include <fmt/format.h>

#include <array>
#include <vector>

#include "base/ascii.h"
#include "base/parse.h"
#include "model/levels/level.h"
#include "model/levels/provided_level.h"

namespace kvorum::app {
namespace {

constexpr std::array<ByteView, 4> kLevels2015 = {"linearizable", "sequential", "w=1,r=1",
                                                 "w=2,r=2"};
constexpr ByteView kSuggestedLevels[] = {"linearizable", "lease",    "sequential", "bounded:1s",
                                         "prefix",       "eventual", "session",    "causal",
                                         "one",          "quorum",   "all",        "w=2,r=2"};

// Only the settings that decide which levels it serves.
std::optional<Keyspace> described_keyspace(const wire::Reply& reply) {
  const auto& core = wire::field_of(reply, "core");
  if (core.is_nil()) {
    return std::nullopt;
  }
  Keyspace keyspace;
  if (core.text == "leaderless") {
    keyspace.core = Core::kLeaderless;
    keyspace.n = static_cast<std::uint8_t>(wire::field_of(reply, "n").integer);
    keyspace.conflict =
        parse_conflict(wire::field_of(reply, "conflict").text).value_or(Conflict::kLww);
    keyspace.causal = wire::field_of(reply, "level").text == "causal";
  }
  return keyspace;
}

}  // namespace

std::optional<Bytes> level_word(ByteView typed, Rules rules) {
  const auto number = parse_number<std::size_t>(typed);
  if (rules == Rules::k2015 && number) {
    return *number >= 1 && *number <= kLevels2015.size()
               ? std::optional(Bytes(kLevels2015[*number - 1]))
               : std::nullopt;
  }
  return parse_level(typed) ? std::optional(Bytes(typed)) : std::nullopt;
}

std::string suggest_levels(const wire::Reply& keyspace, std::size_t nodes, Rules rules) {
  const auto known = described_keyspace(keyspace);
  const auto& placed = wire::field_of(keyspace, "replicas");
  const auto voters = placed.is_nil() ? nodes : static_cast<std::size_t>(placed.integer);
  const auto is_served = [&](ByteView word) {
    const auto level = parse_level(word);
    return level && (!known || provided_level(*known, *level, voters));
  };
  std::vector<std::string> served;
  for (const auto word : kSuggestedLevels) {
    if (is_served(word)) {
      served.emplace_back(word);
    }
  }
  for (int number = 1; number <= 9; ++number) {
    if (const auto word = level_word(fmt::to_string(number), rules); word && is_served(*word)) {
      served.push_back(fmt::format("{} ({})", number, to_string(*parse_level(*word))));
    }
  }
  return fmt::format("try {}", fmt::join(served, ", "));
}

std::optional<std::string> bound_hint(ByteView typed) {
  const auto level = parse_level(typed);
  return !level && lower(typed).starts_with("bounded") ? std::optional(level.error().detail)
                                                       : std::nullopt;
}

}  // namespace kvorum::app
