#include "node/features/policy/policy_change.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/levels/provided_level.h"
#include "node/base/cluster/leader_zones.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr FeatureVersion kPrefixTransitionsSince(22);

// Anti-entropy rounds take longer than a request may.
constexpr Duration kLeaderlessTransitionTimeout = 10s;

Transition transition_from(const Keyspace& before, std::uint64_t version) {
  if (!before.leaderless()) {
    return {.version = version};
  }
  if (KVORUM_MUTANT(kDropOldCounts)) {
    return {.version = version, .flush_ms = before.current_flush_ms()};
  }
  const auto met =
      provided_by_default(before).value_or(Level{.w = before.current_w(), .r = before.r});
  Transition next{version, before.current_w(), met.w, met.r, before.current_flush_ms()};
  if (before.transition) {
    next.prefixes = before.transition->prefixes;
  }
  return next;
}

std::size_t count_prefixes(const KeyspaceTable& table) {
  std::size_t count = 0;
  for (const auto& keyspace : table.keyspaces) {
    count += keyspace.prefixes.all().size();
  }
  return count;
}

// A removal lowers a leaderless keyspace's n only when the data has moved. The list of voters,
// which limits ordered keyspaces, changes at once.
Result<void> check_remaining_nodes(const Keyspace& keyspace, const MemberList& list,
                                   std::uint8_t replicas) {
  const auto remaining = list.in_state(MemberState::kActive).size();
  if (keyspace.leaderless() && list.version != 0 && replicas > remaining) {
    return fail(ErrorCode::kLevel,
                "keyspace '{}' would need {} replicas, and only {} will be left after the removal "
                "of a node: add a node first",
                keyspace.name, replicas, remaining);
  }
  return {};
}

}  // namespace

Result<void> PolicyChange::start(Session& session, const Command&) {
  const auto args = unpack(arguments_);
  const auto& current = deps_.metadata.keyspaces();
  const auto* before = current.find(args[0]);
  if (before == nullptr) {
    return fail(ErrorCode::kNoKeyspace);
  }
  auto table = current;
  keyspace_ = before->id;
  auto& keyspace = *std::ranges::find(table.keyspaces, keyspace_, &Keyspace::id);
  const auto needs_transition = action_ == Action::kAlter ? alter(keyspace, Args(args).subspan(1))
                                : action_ == Action::kSet ? set_prefix(keyspace, args[1], args[2])
                                                          : delete_prefix(keyspace, args[1]);
  if (!needs_transition) {
    return std::unexpected(needs_transition.error());
  }
  if (count_prefixes(table) > PrefixPolicies::kMaxPerCluster) {
    return fail(ErrorCode::kGeneric, "the cluster has reached the limit of {} prefix policies",
                PrefixPolicies::kMaxPerCluster);
  }
  if (*needs_transition) {
    keyspace.transition = transition_from(*before, current.version + 1);
  }
  // Also in an earlier transition, whose larger counts can make a change look like a weakening.
  if (keyspace.transition && keyspace.leaderless() && version_.allows(kPrefixTransitionsSince) &&
      !KVORUM_MUTANT(kDropPrefixCounts)) {
    keep_earlier_counts(*before, keyspace);
  }
  // Also for an earlier one: a retry after -UNKNOWN changes nothing, and must not succeed early.
  waits_ = keyspace.transition.has_value() && !KVORUM_MUTANT(kStrengthenEarly);
  const TableUpdate update(current, table);
  propose(session, update.command(), table.version);
  return {};
}

Result<bool> PolicyChange::alter(Keyspace& keyspace, Args options) const {
  auto before = keyspace;
  if (auto altered = alter_keyspace(keyspace, options); !altered) {
    return std::unexpected(std::move(altered.error()));
  }
  if (const auto limit = keyspace.maxmemory.value_or(0); limit != 0 && limit != before.maxmemory) {
    if (const auto least = keyspaces_.usage_of(before).least_maxmemory; limit < least) {
      return fail(ErrorCode::kGeneric,
                  "the feeds of keyspace '{}' may use a quarter of its maxmemory, which must "
                  "therefore be at least {} bytes; KV.FEED INFO lists them",
                  keyspace.name, least);
    }
  }
  if (keyspace.leader_zones != before.leader_zones) {
    const auto& list = deps_.metadata.keyspaces().members;
    if (auto valid = check_leader_zones(keyspace, list); !valid) {
      return std::unexpected(std::move(valid.error()));
    }
    request_home_replicas(keyspace, list);
  }
  before.local_conditions = keyspace.local_conditions;  // it needs no transition
  const auto met = provided(keyspace, std::nullopt);
  if (!met) {
    return std::unexpected(met.error());
  }
  if (keyspace.leaderless()) {
    const auto level = keyspace.level.value_or(Level{});
    return check_remaining_nodes(keyspace, deps_.metadata.keyspaces().members,
                                 std::max({keyspace.w, keyspace.r, level.w, level.r}))
        .transform([&] { return keyspace != before; });
  }
  const auto earlier = provided(before, std::nullopt);
  return !earlier || !covers(*earlier, *met);
}

Result<bool> PolicyChange::set_prefix(Keyspace& keyspace, ByteView prefix,
                                      ByteView level_name) const {
  const auto written = prefix;
  prefix.remove_suffix(prefix.ends_with('*') ? 1 : 0);  // it is meant as a wildcard
  if (prefix.empty()) {
    return fail(ErrorCode::kGeneric,
                "the prefix is empty; KV.KEYSPACE ALTER {} level= sets the level of all keys",
                keyspace.name);
  }
  if (prefix.size() > PrefixPolicies::kMaxPrefixBytes) {
    return fail(ErrorCode::kGeneric, "the prefix exceeds the limit of {} bytes",
                PrefixPolicies::kMaxPrefixBytes);
  }
  const auto level = parse_level(level_name);
  if (const auto met = level ? provided(keyspace, *level) : level; !met) {
    return std::unexpected(met.error());
  }
  const auto before = keyspace;
  keyspace.prefixes.erase(written);  // earlier releases may have stored it with the *
  keyspace.prefixes.set(prefix, *level);
  return check_remaining_nodes(keyspace, deps_.metadata.keyspaces().members,
                               std::max(level->w, level->r))
      .transform([&] {
        return may_strengthen(before, keyspace, prefix) ||
               may_strengthen(before, keyspace, written);
      });
}

bool PolicyChange::delete_prefix(Keyspace& keyspace, ByteView prefix) {
  const auto before = keyspace;
  deleted_ = keyspace.prefixes.erase(prefix);
  if (!deleted_ && prefix.ends_with('*')) {  // set_prefix() drops it
    prefix.remove_suffix(1);
    deleted_ = keyspace.prefixes.erase(prefix);
  }
  return deleted_ && may_strengthen(before, keyspace, prefix);
}

void PolicyChange::keep_earlier_counts(const Keyspace& before, Keyspace& keyspace) const {
  const auto keep = [&](ByteView prefix) {
    for (const auto& met : levels_under(before, prefix)) {
      if (met) {
        keyspace.transition->keep_counts(
            prefix, before.transition ? before.transition->with_earlier_counts(
                                            prefix, before.prefixes.match(prefix), *met, before.n)
                                      : *met);
      }
    }
  };
  const auto keep_changed = [&](const PrefixPolicies& some, const PrefixPolicies& others) {
    for (const auto& policy : some.all()) {
      if (!std::ranges::contains(others.all(), policy)) {
        keep(policy.prefix);
      }
    }
  };
  keep_changed(before.prefixes, keyspace.prefixes);
  keep_changed(keyspace.prefixes, before.prefixes);
}

bool PolicyChange::may_strengthen(const Keyspace& before, const Keyspace& after,
                                  ByteView prefix) const {
  return !std::ranges::equal(levels_under(before, prefix), levels_under(after, prefix),
                             [](const Result<Level>& earlier, const Result<Level>& later) {
                               // A refusal is never too weak.
                               return !earlier || (later && covers(*earlier, *later));
                             });
}

std::vector<Result<Level>> PolicyChange::levels_under(const Keyspace& keyspace,
                                                      ByteView prefix) const {
  const auto* policy = keyspace.prefixes.match(prefix);
  const auto met = [&](const std::optional<Level>& users_level, bool write) {
    const auto level = policy != nullptr ? policy->level : users_level;
    if (level && keyspace.leaderless() && names_one_count(*level)) {
      const LevelSources sources{.user = users_level ? &*users_level : nullptr};
      return provided_with_inherited_count(keyspace, *level, sources, write)
          .transform([](const InheritedLevel& inherited) { return inherited.met; });
    }
    return provided(keyspace, level);
  };
  std::vector<Result<Level>> levels;
  for (const bool write : {false, true}) {
    levels.push_back(met(std::nullopt, write));
    for (const auto& [name, user] : users_.directory().applied().all) {
      if (user.level) {
        levels.push_back(met(user.level, write));
      }
    }
  }
  return levels;
}

Result<Level> PolicyChange::provided(const Keyspace& keyspace,
                                     const std::optional<Level>& level) const {
  if (!level && keyspace.leaderless()) {
    return provided_by_default(keyspace);
  }
  const auto asked = level.value_or(keyspace.level.value_or(deps_.runtime.options().read_level));
  return provided_level(keyspace, asked, deps_.metadata.voters_of(keyspace));
}

void PolicyChange::on_applied(Session& session) {
  MetadataChange::on_applied(session);
  const auto* keyspace = deps_.metadata.keyspaces().find(keyspace_);
  if (has_written(kKeyspacesRowKey, proposed()) && waits_ && keyspace != nullptr &&
      keyspace->leaderless()) {
    timeout = std::max(kLeaderlessTransitionTimeout, deps_.runtime.options().request_timeout);
  }
}

bool PolicyChange::is_in_transition() const {
  const auto& table = deps_.metadata.keyspaces();
  const auto* keyspace = table.find(keyspace_);
  return table.version < proposed() || (keyspace != nullptr && keyspace->transition);
}

bool PolicyChange::ready(Session& session) {
  if (waits_ && has_written(kKeyspacesRowKey, proposed()) && !is_in_transition()) {
    waits_ = false;
    if (!timed_out_) {
      deps_.queries.take(session.id);
      announce(session, deps_.metadata.keyspaces().version);
    }
  }
  return MetadataChange::ready(session) && (!waits_ || timed_out_);
}

std::optional<Error> PolicyChange::cancel(Session& session) {
  timed_out_ = true;
  return MetadataChange::cancel(session);
}

void PolicyChange::reply(Session& session) {
  deps_.queries.take(session.id);
  session.receipt = Receipt{};
  auto& reply = deps_.sessions.reply(session);
  if (waits_) {
    session.receipt.outcome = Outcome::kUnknown;
    return reply.error(unconfirmed());
  }
  action_ == Action::kDelete ? reply.integer(deleted_ ? 1 : 0) : reply.status("OK");
}

Error PolicyChange::unconfirmed() const {
  auto down = deps_.membership.nodes();
  std::erase_if(down, [this](NodeId node) { return deps_.membership.reaches(node); });
  return {ErrorCode::kUnknown,
          fmt::format("the change is committed, but not yet in force on all nodes{}; it completes "
                      "by itself, and repeating the command waits for that",
                      down.empty() ? "" : fmt::format(" (unreachable: {})", encode(down)))};
}

}  // namespace kvorum::node
