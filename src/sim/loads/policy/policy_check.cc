#include "sim/loads/policy/policy_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/levels/level.h"

namespace kvorum::sim {
namespace {

// The choices for one key, from the policies that are possible in `period` and the user's levels.
// With `skips_prefixes`, a prefix policy does not hide the sources after it.
std::vector<LevelChoice> possible_choices(const PolicyHistory& history,
                                          const PolicyRequest& request, const std::string& key,
                                          Period period, bool skips_prefixes) {
  if (request.named) {
    return {*request.named};
  }
  std::vector<LevelChoice> choices;
  const auto is_decided_by = [&choices](const PolicyHistory::Values& levels, const char* source) {
    for (const auto& level : levels) {
      if (!level.empty()) {
        choices.push_back({level, source});
      }
    }
    return !levels.contains("");
  };
  const char* keyspace = request.leaderless ? kTunableKeyspace : kTieredKeyspace;
  for (const char* prefix : kPolicyPrefixes) {
    if (key.starts_with(prefix) &&
        is_decided_by(history.values(level_setting(keyspace, prefix), period), "prefix") &&
        !skips_prefixes) {
      return choices;
    }
  }
  if ((request.as_user && is_decided_by(history.values(kUserSetting, request.period), "user")) ||
      is_decided_by(history.values(level_setting(keyspace), period), "keyspace")) {
    return choices;
  }
  choices.push_back({"", request.leaderless ? "keyspace" : "cluster"});
  return choices;
}

// In an ordered keyspace. Levels that cannot be compared have the same rank.
int ordered_rank(const std::string& level) {
  if (level == "prefix" || level == "eventual") {
    return 0;
  }
  if (level == "sequential" || level == "session" || level.starts_with("bounded")) {
    return 1;
  }
  return level == "lease" ? 2 : 3;
}

int named_count(const std::string& level, int replicas) {
  return level == "all" ? replicas : level == "quorum" ? replicas / 2 + 1 : 1;
}

}  // namespace

int PolicyRequest::count() const {
  const auto level = parse_level(met).value_or(Level{});
  return std::max<int>(write ? level.w : level.r, 1);
}

std::string describe(const PolicyRequest& request) {
  return fmt::format(
      "a {} of {} in '{}' by {} from {} to {} ms (asked {}, met {}, source {})",
      request.write ? "write" : "read", fmt::join(request.keys, " "),
      request.leaderless ? kTunableKeyspace : kTieredKeyspace,
      request.as_user ? kPolicyUser : "default", request.period.start.time_since_epoch() / 1ms,
      request.period.end.time_since_epoch() / 1ms, request.asked, request.met, request.source);
}

bool follows_precedence(const PolicyHistory& history, const PolicyRequest& request) {
  if (request.keys.size() > 1 && !request.named && request.asked == "linearizable") {
    return true;  // the keys' levels may be incomparable
  }
  const Period period{history.stored_until(request.period.start), request.period.end};
  return std::ranges::any_of(request.keys, [&](const std::string& key) {
    const auto choices = possible_choices(history, request, key, period, false);
    // A request whose counts were raised by a change reports them instead of a level's name. That
    // happens to a queued write, and during the transition of a prefix policy.
    const bool may_have_queued =
        request.write && (choices.size() > 1 || history.values(kWSetting, period).size() > 1);
    const bool may_be_in_transition = std::ranges::any_of(kPolicyPrefixes, [&](const char* prefix) {
      return key.starts_with(prefix) &&
             history.values(level_setting(kTunableKeyspace, prefix), period).size() > 1;
    });
    const bool was_raised = request.leaderless && !request.named && request.asked == request.met &&
                            request.asked.starts_with("w=") &&
                            (may_have_queued || may_be_in_transition);
    return std::ranges::any_of(choices, [&](const LevelChoice& choice) {
      // So does a leaderless keyspace during a transition.
      return choice.source == request.source &&
             (was_raised || (request.leaderless && choice.source == "keyspace") ||
              request.asked == (choice.level.empty() ? "linearizable" : choice.level));
    });
  });
}

bool is_strong_enough(const PolicyHistory& history, const PolicyRequest& request, int replicas) {
  if (request.leaderless && request.met == "session" && request.write) {
    return true;  // the receipt does not show W
  }
  const auto& period = request.period;
  const auto default_count = history.min_count(request.write ? kWSetting : kRSetting, period);
  const auto strength_of = [&](const std::string& level) {
    if (!request.leaderless) {
      return ordered_rank(level);
    }
    return level.empty()
               ? default_count
               : std::max(named_count(level, replicas), request.write ? default_count : 1);
  };
  // A prefix policy does not wait if it weakens the user's latest level, which a node may lack.
  const bool is_user_in_doubt = request.as_user && history.values(kUserSetting, period).size() > 1;
  const auto strength = request.leaderless ? request.count() : ordered_rank(request.asked);
  return std::ranges::all_of(request.keys, [&](const std::string& key) {
    return std::ranges::any_of(
        possible_choices(history, request, key, period, is_user_in_doubt),
        [&](const LevelChoice& choice) { return strength >= strength_of(choice.level); });
  });
}

bool meets_asked(const PolicyRequest& request, int replicas) {
  if (!request.leaderless) {
    return request.write ? request.met == "linearizable"
                         : ordered_rank(request.met) >= ordered_rank(request.asked);
  }
  const auto& asked = request.asked;
  const bool needs_order = asked == "linearizable" || asked == "lease" || asked == "sequential" ||
                           asked == "prefix" || asked.starts_with("bounded");
  return !needs_order && request.count() >= named_count(asked, replicas) &&
         (asked != "session" || request.met == "session");
}

}  // namespace kvorum::sim
