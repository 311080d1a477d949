#include "node/dispatch/levels.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <utility>
#include <vector>

#include "commands/arguments.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/levels/provided_level.h"
#include "model/range_command.h"
#include "model/transaction.h"
#include "node/base/session/level_sources.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr Level kLinearizableLevel;

// Whether a policy may only strengthen the read. An application expects these to see current data
// even among keys that it otherwise reads as a cache.
bool resists_weakening(const Session& session, const Command& command) {
  return session.transaction.is_watching() || command.op == Op::kWatch ||
         is_transaction(command.op) || is_script(command) || may_block(command);
}

// What holds for all keys of a leaderless command.
Terms weakest_terms(const std::vector<Terms>& levels, const Terms& others) {
  auto common = levels.front().met;
  bool in_session = false;
  for (const auto& one : levels) {
    const auto& met = one.met;
    common.kind = met.kind == LevelKind::kQuorum || common.kind == LevelKind::kCausal ? met.kind
                                                                                      : common.kind;
    common.w = std::min(common.w, met.w);
    common.r = std::min(common.r, met.r);
    common.sloppy = common.sloppy || met.sloppy;
    in_session = in_session || one.in_session;
  }
  const auto same = std::ranges::find(levels, common, &Terms::met);
  auto terms = others;
  terms.asked = same != levels.end() ? same->asked : std::nullopt;
  terms.source = same != levels.end() ? same->source : LevelSource::kPrefix;
  terms.met = common;
  terms.in_session = in_session;
  terms.causal = levels.front().causal;
  return terms;
}

// During a change of prefix policies, raises W and R to the earlier ones of the command's keys.
// `named` is the level of the request or the connection, whose own counts stay.
void keep_earlier_counts(const Keyspace& keyspace, const Command& command, const Level* named,
                         Terms& terms, KeyLevels* mixed) {
  const auto raise = [&](ByteView key, Terms& one) {
    auto met = provided_in_transition(keyspace, key, one.asked ? &*one.asked : nullptr, one.met);
    met.w = named != nullptr && named->w != 0 ? one.met.w : met.w;
    met.r = named != nullptr && named->r != 0 ? one.met.r : met.r;
    if (met != one.met) {
      one.met = met;
      one.inherited = Share::kCount;
      // The counts apply, which exceed those of the level's name.
      one.asked = named != nullptr ? one.asked : std::nullopt;
    }
  };
  std::size_t at = 0;
  each_key(command, [&](ByteView key) {
    raise(key, mixed != nullptr ? mixed->levels[mixed->of_key[at++]] : terms);
  });
}

}  // namespace

Result<Level> Levels::resolve(const Keyspace& keyspace, const std::optional<Level>& asked,
                              bool write) const {
  const auto& level = asked ? asked : keyspace.level;
  return provide(
      keyspace, {level ? &*level : nullptr, asked ? LevelSource::kRequest : LevelSource::kKeyspace},
      write);
}

Result<Level> Levels::provide(const Keyspace& keyspace, Choice choice, bool write) const {
  if (!keyspace.leaderless()) {
    const auto& asked = choice.level != nullptr ? *choice.level
                        : write                 ? kLinearizableLevel
                                                : runtime_.options().read_level;
    return provided_ordered(asked, metadata_.voters_of(keyspace), write);
  }
  if (choice.source == LevelSource::kKeyspace) {
    return provided_by_default(keyspace);
  }
  return provided_leaderless(keyspace, *choice.level);
}

Result<void> Levels::apply(const Session& session, const Keyspace& keyspace,
                           const PrefixPolicy* policy, Choice choice, bool write,
                           Terms& terms) const {
  const bool inherits = choice.source < LevelSource::kKeyspace && names_one_count(*choice.level) &&
                        keyspace.leaderless();
  const auto inherit = [&] {
    const auto sources = level_sources(session, policy, *choice.level);
    return provided_with_inherited_count(keyspace, *choice.level, sources, write)
        .transform([&terms](const InheritedLevel& level) {
          terms.inherited = level.share;
          return level.met;
        });
  };
  auto met = inherits ? inherit() : provide(keyspace, choice, write);
  if (choice.level != nullptr) {
    terms.asked = *choice.level;
  }
  if (!met) {
    if (choice.source == LevelSource::kUser) {
      met.error().detail += "; it is this user's level, which KV.LEVEL overrides";
    }
    return std::unexpected(std::move(met.error()));
  }
  terms.met = *met;
  terms.source = choice.source;
  if (keyspace.leaderless()) {
    if (choice.source == LevelSource::kKeyspace && keyspace.transition) {
      terms.asked.reset();  // the counts apply, which may exceed those of the level's name
    }
    terms.causal = keyspace.causal;
    terms.in_session = met->kind != LevelKind::kQuorum || (write && keyspace.causal);
    terms.catches_up = keyspace.causal || keyspace.conflict == Conflict::kSiblings ||
                       keyspace.conflict == Conflict::kMerge;
  }
  return {};
}

bool Levels::weaken_plain(const Session& session, const Keyspace& keyspace, Choice choice,
                          bool write, Terms& terms) const {
  if (session.transaction.is_watching()) {
    return false;
  }
  const auto met = provide(keyspace, choice, write);
  terms.met = met.value_or(Level{});
  return met.has_value();
}

Result<void> Levels::choose(const Session& session, const Keyspace& keyspace,
                            const Command& command, const std::optional<Level>& requested,
                            Terms& terms, std::unique_ptr<KeyLevels>& mixed) const {
  auto chosen = choose_by_policies(session, keyspace, command, requested, terms, mixed);
  if (keyspace.transition && chosen && !keyspace.transition->prefixes.empty()) [[unlikely]] {
    const auto& own = is_write(command.op) ? session.write_level : session.read_level;
    const auto& named = requested ? requested : own;
    if (!named || names_one_count(*named)) {
      keep_earlier_counts(keyspace, command, named ? &*named : nullptr, terms, mixed.get());
    }
  }
  return chosen;
}

Result<void> Levels::choose_by_policies(const Session& session, const Keyspace& keyspace,
                                        const Command& command,
                                        const std::optional<Level>& requested, Terms& terms,
                                        std::unique_ptr<KeyLevels>& mixed) const {
  const bool write = is_write(command.op);
  const auto& own = write ? session.write_level : session.read_level;
  if (requested || own) {
    const auto named = requested ? Choice{&*requested, LevelSource::kRequest}
                                 : Choice{&*own, LevelSource::kConnection};
    return keyspace.leaderless() && !keyspace.prefixes.empty() && names_one_count(*named.level)
               ? choose_for_each_key(session, keyspace, command, named, terms, mixed)
               : apply(session, keyspace, nullptr, named, write, terms);
  }
  const auto fallback = of_policy(session, keyspace, nullptr);
  if (keyspace.prefixes.empty() && (fallback.level == nullptr || keyspace.leaderless())) {
    return apply(session, keyspace, nullptr, fallback, write, terms);
  }
  if (keyspace.leaderless()) {
    return choose_for_each_key(session, keyspace, command, {}, terms, mixed);
  }
  return apply(session, keyspace, nullptr, strongest(session, keyspace, command), write, terms);
}

Result<void> Levels::choose_for_listing(const Session& session, const Keyspace& keyspace,
                                        const Command& scan, const std::optional<Level>& requested,
                                        Terms& terms) const {
  const auto prefix = listed_prefix(scan);
  Command read;  // of one key for each policy
  read.op = Op::kMGet;
  read.args.emplace_back(prefix);
  for (const auto& policy : keyspace.prefixes.all()) {
    if (policy.prefix.starts_with(prefix)) {
      read.args.emplace_back(policy.prefix);
    }
  }
  if (keyspace.transition) {
    for (const auto& earlier : keyspace.transition->prefixes) {
      if (earlier.prefix.starts_with(prefix)) {
        read.args.emplace_back(earlier.prefix);
      }
    }
  }
  std::unique_ptr<KeyLevels> mixed;
  auto chosen = choose(session, keyspace, read, requested, terms, mixed);
  if (chosen && mixed != nullptr) {
    auto highest = std::ranges::max(mixed->levels, {}, [](const Terms& one) { return one.met.r; });
    highest.with_receipt = terms.with_receipt;
    highest.in_session = terms.in_session;
    terms = highest;
  }
  return chosen;
}

Levels::Choice Levels::strongest(const Session& session, const Keyspace& keyspace,
                                 const Command& command) const {
  std::optional<Choice> best;
  Result<Level> best_met;
  const auto consider = [&](Choice choice) {
    if (best && (!best_met || best->level == choice.level)) {
      return;
    }
    auto met = provide(keyspace, choice, false);
    if (!best || !met || (covers(*met, *best_met) && *met != *best_met)) {
      best = choice;
      best_met = std::move(met);
    } else if (!covers(*best_met, *met)) {
      best = {&kLinearizableLevel, std::min(best->source, choice.source)};
      best_met = kLinearizableLevel;
    }
  };
  const bool write = is_write(command.op);
  if (!write && resists_weakening(session, command)) {
    consider({nullptr, LevelSource::kCluster});
  }
  bool names_keys = false;
  const auto consider_key = [&](ByteView key) {
    names_keys = true;
    consider(of_policy(session, keyspace, keyspace.prefixes.match(key)));
  };
  each_key(is_once(command.op) ? decoded(command.args[0]) : command, consider_key);
  const bool reads_any_key = !write && (!names_keys || finds_keys(command));
  if (!names_keys || reads_any_key) {
    consider(of_policy(session, keyspace, nullptr));
  }
  if (reads_any_key) {
    for (const auto& policy : keyspace.prefixes.all()) {
      consider({&policy.level, LevelSource::kPrefix});
    }
  }
  return *best;
}

Result<void> Levels::choose_for_each_key(const Session& session, const Keyspace& keyspace,
                                         const Command& command, Choice named, Terms& terms,
                                         std::unique_ptr<KeyLevels>& mixed) const {
  const bool write = is_write(command.op);
  const auto apply_under = [&](const PrefixPolicy* policy, Terms& out) {
    const auto choice = named.level != nullptr ? named : of_policy(session, keyspace, policy);
    return apply(session, keyspace, policy, choice, write, out);
  };
  boost::container::small_vector<const PrefixPolicy*, 4> policies;  // each one once
  boost::container::small_vector<std::uint16_t, 8> of_key;
  each_key(command, [&](ByteView key) {
    const auto* policy = keyspace.prefixes.match(key);
    const auto at = std::ranges::find(policies, policy);
    of_key.push_back(static_cast<std::uint16_t>(at - policies.begin()));
    if (at == policies.end()) {
      policies.push_back(policy);
    }
  });
  if (policies.size() <= 1) {
    return apply_under(policies.empty() ? nullptr : policies.front(), terms);
  }
  mixed = std::make_unique<KeyLevels>();
  mixed->of_key.assign(of_key.begin(), of_key.end());
  for (const auto* policy : policies) {
    auto applied = apply_under(policy, mixed->levels.emplace_back());
    if (!applied) {
      terms.asked = mixed->levels.back().asked;
      return applied;
    }
  }
  terms = weakest_terms(mixed->levels, terms);
  if (named.level != nullptr) {
    terms.asked = *named.level;
    terms.source = named.source;
  }
  return {};
}

}  // namespace kvorum::node
