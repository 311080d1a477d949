#include "model/levels/level.h"

#include <fmt/compile.h>
#include <fmt/format.h>

#include <array>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/units.h"
#include "model/levels/level_table.h"
#include "model/spelling.h"

namespace kvorum {
namespace {

std::optional<Level> parse_bound(ByteView bound) {
  constexpr std::int64_t kMaxBound = 86'400'000;  // versions or milliseconds
  constexpr DurationRules kAgeRules{.max = kMaxBound * 1ms};
  if (bound.ends_with('v')) {
    const auto versions =
        parse_number<std::int64_t>(bound.substr(0, bound.size() - 1)).value_or(-1);
    if (versions < 0 || versions > kMaxBound) {
      return std::nullopt;
    }
    return Level{.kind = LevelKind::kBounded,
                 .bound_versions = static_cast<std::int32_t>(versions)};
  }
  const auto age = parse_duration(bound, kAgeRules);
  if (!age) {
    return std::nullopt;
  }
  // Rounding down makes the bound stricter, so the guarantee that was asked for still holds.
  return Level{.kind = LevelKind::kBounded, .bound_ms = static_cast<std::int32_t>(*age / 1ms)};
}

std::optional<Level> parse_counts(ByteView word) {
  Level level{.kind = LevelKind::kQuorum};
  while (!word.empty()) {
    const auto comma = word.find(',');
    const auto part = word.substr(0, comma);
    word = comma == ByteView::npos ? ByteView() : word.substr(comma + 1);
    const auto count = part.size() > 2 ? parse_number<std::uint8_t>(part.substr(2)) : std::nullopt;
    if (!count || *count == 0 || part[1] != '=' || (part[0] != 'w' && part[0] != 'r')) {
      return std::nullopt;
    }
    auto& named = part[0] == 'w' ? level.w : level.r;
    if (named != 0) {
      return std::nullopt;
    }
    named = *count;
  }
  return level;
}

std::optional<Level> parse(ByteView word) {
  constexpr ByteView kSloppy = ",sloppy";
  if (word.ends_with(kSloppy)) {
    auto level = parse(word.substr(0, word.size() - kSloppy.size()));
    const bool counts = level &&
                        (level->kind == LevelKind::kQuorum || level->kind == LevelKind::kAll) &&
                        !level->sloppy;
    if (!counts) {
      return std::nullopt;
    }
    level->sloppy = true;
    return level;
  }
  for (const auto& row : kLevelRows) {
    if (!word.empty() && word == row.word) {
      return Level{.kind = row.kind};
    }
  }
  if (word == "one" || word == "1") {
    return Level{.kind = LevelKind::kQuorum, .w = 1, .r = 1};
  }
  if (word == "9") {
    return Level{.kind = LevelKind::kAll};
  }
  if (word == "quorum") {
    return Level{.kind = LevelKind::kQuorum};
  }
  if (word.starts_with("bounded:")) {
    return parse_bound(word.substr(8));
  }
  return word.empty() ? std::nullopt : parse_counts(word);
}

}  // namespace

Result<Level> parse_level(ByteView word) {
  const auto lower_case = lower(word.substr(0, 64));
  if (const auto level = parse(lower_case)) {
    return *level;
  }
  if (const auto level = parse(standard_spelling(lower_case))) {
    return *level;
  }
  if (lower_case.starts_with("bounded")) {
    return fail(ErrorCode::kLevel,
                "bounded needs a duration with a unit, of at most 24h, such as bounded:1s or "
                "bounded:200ms");
  }
  return fail(ErrorCode::kLevel,
              "'{}' is not a consistency level; try linearizable, lease, bounded:1s, sequential or "
              "prefix in an ordered keyspace, and eventual, session, causal, one, quorum, all or "
              "counts such as w=2,r=2 in a leaderless one",
              lower_case);
}

std::string to_string(const Level& level) {
  if (level.sloppy) {
    auto strict = level;
    strict.sloppy = false;
    return to_string(strict) + ",sloppy";
  }
  switch (level.kind) {
    case LevelKind::kBounded:
      return level.bound_ms >= 0 ? fmt::format("bounded:{}ms", level.bound_ms)
                                 : fmt::format("bounded:{}v", level.bound_versions);
    case LevelKind::kQuorum:
      if (level.w == 0 && level.r == 0) {
        return "quorum";
      }
      if (level.w == 0 || level.r == 0) {
        return level.w == 0 ? fmt::format("r={}", level.r) : fmt::format("w={}", level.w);
      }
      return level.w == 1 && level.r == 1 ? "one" : fmt::format("w={},r={}", level.w, level.r);
    default:
      return std::string(row_of(level.kind).word);
  }
}

const char* to_string(Path path) {
  switch (path) {
    case Path::kLog:
      return "log";
    case Path::kReadIndex:
      return "readindex";
    case Path::kLocal:
      return "local";
    case Path::kNone:
      return "none";
    case Path::kCoordinator:
      return "coordinator";
    case Path::kLease:
      return "lease";
  }
  return "?";
}

const char* to_string(LevelSource source) {
  constexpr std::array kNames{"request", "connection", "prefix", "user", "keyspace", "cluster"};
  return kNames.at(static_cast<std::size_t>(source));
}

Result<SessionToken> parse_token(ByteView whole) {
  auto text = whole;
  std::array<std::uint64_t, 3> parts{};
  if (!text.starts_with("kv1-")) {
    return fail(ErrorCode::kToken, "invalid session token");
  }
  text.remove_prefix(4);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    const auto dash = i + 1 < parts.size() ? text.find('-') : text.size();
    const auto value = dash == ByteView::npos
                           ? std::nullopt
                           : parse_number<std::uint64_t>(text.substr(0, dash), 16);
    if (!value || (i == 1 && *value > 0xffffffff)) {
      return fail(ErrorCode::kToken, "invalid session token");
    }
    parts[i] = *value;
    text.remove_prefix(i + 1 < parts.size() ? dash + 1 : dash);
  }
  const SessionToken token{ClusterId(parts[0]), PartitionId(static_cast<std::uint32_t>(parts[1])),
                           Index(parts[2])};
  const bool has_check = whole.find('-', 4) > 4 + 16;  // nodes of cluster version 20 add none
  if (has_check && to_string(token) != whole) {
    return fail(ErrorCode::kToken, "the session token is modified or incomplete");
  }
  return token;
}

// The check digit is written as that many leading zeros, so that nodes of cluster version 20 can
// read the token. It changes whenever one digit of the position is changed, added or dropped.
std::string to_string(const SessionToken& token) {
  std::size_t sum = 0;
  for (auto rest : {std::uint64_t{token.partition.value()}, token.index.value()}) {
    do {
      sum += rest % 16 + 1;
    } while ((rest /= 16) != 0);
  }
  return fmt::format(FMT_COMPILE("kv1-{:0{}x}-{:x}-{:x}"), token.cluster.value(), 17 + sum % 17,
                     token.partition.value(), token.index.value());
}

}  // namespace kvorum
