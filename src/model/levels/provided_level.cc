#include "model/levels/provided_level.h"

#include <algorithm>
#include <cstdint>

#include "model/levels/level_table.h"

namespace kvorum {
namespace {

// During a transition, at least the earlier value.
std::uint8_t at_least(const Keyspace& keyspace, std::uint8_t count,
                      std::uint8_t Transition::* earlier) {
  return keyspace.transition
             ? std::max(count, std::min(keyspace.n, (*keyspace.transition).*earlier))
             : count;
}

}  // namespace

Result<Level> provided_ordered(const Level& asked, std::size_t voters, bool write) {
  const auto majority = voters / 2 + 1;
  const bool counted = asked.kind == LevelKind::kQuorum;
  if (asked.kind == LevelKind::kAll || (counted && (asked.w > majority || asked.r > majority))) {
    return fail(ErrorCode::kLevel,
                "an ordered keyspace commits on a majority ({} of {}); '{}' would wait for more",
                majority, voters, to_string(asked));
  }
  if (write) {
    return Level{};
  }
  if (counted && asked.r == 1) {
    return Level{.kind = LevelKind::kPrefix};
  }
  if (asked.kind == LevelKind::kBounded) {
    // The newest state satisfies a bound in versions, and a bound of no time at all.
    return asked.bound_ms > 0 ? asked : Level{};
  }
  return Level{.kind = row_of(asked.kind).ordered};
}

Result<Level> provided_leaderless(const Keyspace& keyspace, const Level& asked) {
  Level met{.kind = LevelKind::kQuorum,
            .w = 1,
            .r = at_least(keyspace, keyspace.r, &Transition::r),
            .sloppy = asked.sloppy};
  switch (asked.kind) {
    case LevelKind::kEventual:
      met.r = 1;
      break;
    case LevelKind::kAll:
      met.r = met.w = keyspace.n;
      break;
    case LevelKind::kQuorum:
      if (asked.w == 0 && asked.r == 0) {
        met.w = met.r = static_cast<std::uint8_t>(keyspace.n / 2 + 1);
      }
      met.w = asked.w != 0 ? asked.w : met.w;
      met.r = asked.r != 0 ? asked.r : met.r;
      break;
    case LevelKind::kSession:
      if (keyspace.conflict == Conflict::kLexical) {
        return fail(ErrorCode::kLevel,
                    "'session' is not available with conflict=lexical: keyspace '{}' may prefer a "
                    "value that the session has overwritten",
                    keyspace.name);
      }
      met.kind = asked.kind;
      met.r = 1;
      break;
    case LevelKind::kCausal:
      if (!keyspace.causal) {
        return fail(ErrorCode::kLevel,
                    "'causal' needs a keyspace whose writes all record their dependencies, and "
                    "those of '{}' do not: use KV.KEYSPACE CREATE name level=causal",
                    keyspace.name);
      }
      met.kind = asked.kind;
      break;
    default:
      return fail(ErrorCode::kLevel,
                  "'{}' needs an ordered keyspace; keyspace '{}' is leaderless and serves "
                  "eventual, one, session, {}quorum, all, w= and r=",
                  to_string(asked), keyspace.name, keyspace.causal ? "causal, " : "");
  }
  met.w = std::max(met.w, keyspace.current_w());
  if (met.w > keyspace.n || met.r > keyspace.n) {
    return fail(ErrorCode::kLevel, "'{}' asks for more than the {} replicas of keyspace '{}'",
                to_string(asked), keyspace.n, keyspace.name);
  }
  return met;
}

Result<Level> provided_level(const Keyspace& keyspace, const Level& asked, std::size_t voters) {
  return keyspace.leaderless() ? provided_leaderless(keyspace, asked)
                               : provided_ordered(asked, voters, false);
}

Result<Level> provided_by_default(const Keyspace& keyspace) {
  auto met = keyspace.level
                 ? provided_leaderless(keyspace, *keyspace.level)
                 : Level{.kind = keyspace.causal ? LevelKind::kCausal : LevelKind::kQuorum,
                         .w = keyspace.current_w(),
                         .r = keyspace.r};
  if (met) {
    met->w = at_least(keyspace, met->w, &Transition::w);
    met->r = at_least(keyspace, met->r, &Transition::r);
  }
  return met;
}

Result<InheritedLevel> provided_with_inherited_count(const Keyspace& keyspace, const Level& asked,
                                                     const LevelSources& sources, bool write) {
  const auto missing = asked.w == 0 ? &Level::w : &Level::r;
  const auto next_source = [&]() -> Result<InheritedLevel> {
    for (const auto* level : {sources.connection, sources.prefix, sources.user}) {
      if (level == nullptr || (names_one_count(*level) && level->*missing == 0)) {
        continue;
      }
      // A user's or a connection's level may be meant for ordered keyspaces.
      if (const auto met = provided_leaderless(keyspace, *level)) {
        return InheritedLevel{*met, share_of(*level)};
      }
    }
    // During a transition the counts apply, which may exceed those of the level's name.
    const bool is_named = keyspace.level && !keyspace.transition;
    return provided_by_default(keyspace).transform([&](const Level& met) {
      return InheritedLevel{met, is_named ? share_of(*keyspace.level) : Share::kCount};
    });
  };
  return provided_leaderless(keyspace, asked).transform([&](const Level& met) {
    InheritedLevel result{met};
    if (const auto next = next_source()) {
      result.met.*missing = next->met.*missing;
      if (write == (asked.w == 0)) {
        result.met.kind = next->met.kind;
        result.share = next->share;
      }
    }
    return result;
  });
}

Level provided_in_transition(const Keyspace& keyspace, ByteView key, const Level* asked,
                             const Level& met) {
  if (!keyspace.transition || met.w + met.r <= keyspace.n ||
      (asked != nullptr && asked->kind == LevelKind::kEventual)) {
    return met;
  }
  return keyspace.transition->with_earlier_counts(key, keyspace.prefixes.match(key), met,
                                                  keyspace.n);
}

bool covers(const Level& a, const Level& b) {
  switch (b.kind) {
    case LevelKind::kPrefix:
      return true;
    case LevelKind::kBounded:
    case LevelKind::kSequential:
    case LevelKind::kLease:
    case LevelKind::kLinearizable:
      return a.kind == LevelKind::kLinearizable ||
             (a.kind == LevelKind::kLease && b.kind != LevelKind::kLinearizable) ||
             (a.kind == b.kind && a.bound_ms <= b.bound_ms);
    default:
      return (a.kind == b.kind || a.kind == LevelKind::kCausal || b.kind == LevelKind::kQuorum) &&
             a.w >= b.w && a.r >= b.r && (b.sloppy || !a.sloppy);
  }
}

}  // namespace kvorum
