#include "health/event_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "health/phrases.h"
#include "health/problems.h"
#include "text/counts.h"

namespace kvorum::status {
namespace {

bool overlap(const auto& some, const auto& others) {
  return std::ranges::find_first_of(some, others) != some.end();
}

// One outage takes several of these forms while it grows or shrinks.
bool is_contact_problem(const Problem& problem) {
  return is_absence_problem(problem) || is_link_problem(problem) || problem.kind == "crash-loop";
}

// Whether a new problem is an old one with other nodes or keyspaces, or with a more exact cause.
bool takes_over(const Problem& one, const Problem& old) {
  if (one.severity == kNotice ||
      (one.kind != old.kind && !(is_contact_problem(one) && is_contact_problem(old)))) {
    return false;
  }
  if (!old.nodes.empty() && !one.nodes.empty()) {
    return overlap(old.nodes, one.nodes);
  }
  return one.kind == old.kind && (old.keyspaces.empty() || overlap(old.keyspaces, one.keyspaces));
}

// Only the first problem of such a pair is reported for a node that has both.
bool hides(const Problem& one, const Problem& old) {
  constexpr std::pair<ByteView, ByteView> kHiddenKinds[] = {
      {"disk-stalled", "disk-full"},   {"disk-stalled", "no-vote"}, {"disk-stalled", "in-doubt"},
      {"disk-stalled", "catching-up"}, {"no-vote", "in-doubt"},     {"no-vote", "catching-up"},
      {"in-doubt", "catching-up"}};
  return std::ranges::count(kHiddenKinds, std::pair<ByteView, ByteView>(one.kind, old.kind)) > 0 &&
         overlap(one.nodes, old.nodes);
}

// A problem also leaves the report if its node falls silent, or if a worse one hides it.
bool is_end_visible(const Problem& old, const Health& health) {
  const bool is_of_partitions =
      old.nodes.empty() && (old.kind == "no-leader" || old.kind == "majority-lost");
  const auto is_silent = [&old](const NodeHealth& node) {
    return has_node(old.nodes, node.id) && node.state != "up" &&
           node.membership != to_string(MemberState::kLost);
  };
  return (health.available || !is_of_partitions) && std::ranges::none_of(health.nodes, is_silent) &&
         std::ranges::none_of(health.problems,
                              [&old](const Problem& one) { return hides(one, old); });
}

}  // namespace

void EventLog::observe(const HealthFacts& facts, const Health& health) {
  recent_.time_ms = facts.time_ms;
  if (!facts.not_formed.empty()) {
    return;
  }
  if (!members_.empty() && facts.last_backup_ms > last_backup_ms_) {
    add("backup", "A backup has completed.");
  }
  last_backup_ms_ = facts.last_backup_ms;
  compare_members(facts);
  compare_problems(health);
  compare_leaders(facts);
  for (const auto& node : facts.nodes) {
    add_slow_requests(node);
  }
}

void EventLog::add(const char* kind, const std::string& text, const std::string& severity) {
  auto& events = recent_.events;
  events.insert(events.begin(), {recent_.time_ms, kind, severity, text.substr(0, kMaxTextBytes)});
  if (events.size() > kMaxEntries) {
    // The many elections of a rebalancing must not displace the alarm that explains them.
    const auto is_election = [](const Event& one) { return one.kind == "election"; };
    const bool has_many = 2 * std::ranges::count_if(events, is_election) > std::ssize(events);
    const auto oldest =
        has_many ? std::find_if(events.rbegin(), events.rend(), is_election) : events.rbegin();
    events.erase(std::prev(oldest.base()));
  }
}

void EventLog::compare_members(const HealthFacts& facts) {
  auto before = std::exchange(members_, {});
  const bool is_first = before.empty();
  for (const auto& node : facts.nodes) {
    const auto& known = before[node.id];
    const auto uptime = node.vitals.uptime_seconds.value_or(known.uptime_seconds);
    if (!is_first && known.membership != node.membership) {
      add("member", fmt::format("Node {} is now {}.", node.id.value(), to_string(node.membership)));
    }
    if (uptime < known.uptime_seconds) {
      add("restart", fmt::format("Node {} has restarted.", node.id.value()));
    }
    members_[node.id] = {node.membership, uptime};
    before.erase(node.id);
  }
  for (const auto& [id, member] : before) {
    add("member", fmt::format("Node {} has been removed.", id.value()));
  }
}

void EventLog::compare_problems(const Health& health) {
  const auto& problems = health.problems;
  const auto is_move = [](const Problem& one) { return one.kind.starts_with("mov"); };
  auto open = std::exchange(unconfirmed_, {});
  std::ranges::copy_if(problems_, std::back_inserter(open),
                       [](const Problem& one) { return one.severity != kNotice; });
  for (auto& old : open) {
    const auto continues = [&](const Problem& one) {
      const bool is_new = std::ranges::count(problems_, one.cause, &Problem::cause) == 0;
      return one.cause == old.cause || (is_new && takes_over(one, old));
    };
    if (std::ranges::any_of(problems, continues)) {
      continue;
    }
    if (is_end_visible(old, health)) {
      add("resolved", "Resolved: " + old.cause);
    } else if (unconfirmed_.size() < kMaxEntries) {
      unconfirmed_.push_back(std::move(old));
    }
  }
  if (std::ranges::any_of(problems_, is_move) && std::ranges::none_of(problems, is_move)) {
    add("move", "The moves of replicas have ended.");
  }
  for (const auto& one : problems) {
    const auto old = std::ranges::find(problems_, one.cause, &Problem::cause);
    if (old == problems_.end() || old->severity != one.severity) {
      add(one.kind == "moving" ? "move" : "alarm", one.cause, one.severity);
    }
  }
  problems_ = problems;
}

void EventLog::compare_leaders(const HealthFacts& facts) {
  auto before = std::exchange(leaders_, {});
  std::set<NodeId> winners;
  std::vector<std::string> names;  // the keyspace of each partition
  for (const auto& keyspace : facts.keyspaces) {
    auto& leaders = leaders_[keyspace.name] = std::move(before[keyspace.name]);
    leaders.resize(keyspace.partitions.size());
    for (std::size_t i = 0; i < leaders.size(); ++i) {
      const auto leader = keyspace.partitions[i].leader;
      if (leader && leaders[i] && leader != leaders[i]) {
        winners.insert(leader);
        names.push_back(keyspace.name);
      }
      leaders[i] = leader ? leader : leaders[i];
    }
  }
  if (!winners.empty()) {
    const auto partitions = counted(names.size(), "partition");
    names.erase(std::unique(names.begin(), names.end()), names.end());
    const auto subject = nodes_with_verb({winners.begin(), winners.end()}, "has become the leader",
                                         "have become the leaders");
    add("election",
        sentence(fmt::format("{} of {} of {}", subject, partitions, name_all("keyspace", names))));
  }
}

void EventLog::add_slow_requests(const NodeFacts& node) {
  auto& all = recent_.slow_requests;
  for (auto request : node.vitals.slow_requests) {
    request.node = node.id;
    request.command.resize(std::min(request.command.size(), kMaxTextBytes));
    request.keyspace.resize(std::min(request.keyspace.size(), kMaxTextBytes));
    if (std::ranges::count(all, request) == 0) {
      all.insert(
          std::ranges::upper_bound(all, request.time_ms, std::greater(), &SlowRequest::time_ms),
          request);
      all.resize(std::min(all.size(), kMaxEntries));
    }
  }
}

}  // namespace kvorum::status
