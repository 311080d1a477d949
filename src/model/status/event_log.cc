#include "model/status/event_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "model/status/phrases.h"
#include "text/counts.h"

namespace kvorum::status {

void EventLog::observe(const HealthFacts& facts, const std::vector<Problem>& problems) {
  recent_.time_ms = facts.time_ms;
  if (!facts.not_formed.empty()) {
    return;
  }
  if (!members_.empty() && facts.last_backup_ms > last_backup_ms_) {
    add("backup", "A backup has completed.");
  }
  last_backup_ms_ = facts.last_backup_ms;
  compare_members(facts);
  compare_problems(problems);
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
      add("member", fmt::format("Node {} is now {}.", node.id.value(), node.membership));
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

void EventLog::compare_problems(const std::vector<Problem>& problems) {
  const auto is_move = [](const Problem& one) { return one.kind.starts_with("mov"); };
  // A problem that has spread to more nodes or keyspaces is not resolved.
  const auto continues = [&problems](const Problem& old) {
    return std::ranges::any_of(problems, [&old](const Problem& one) {
      const auto is_absence = [](ByteView kind) {
        return kind.starts_with("node-") || kind == "zone-down" || kind == "majority-lost";
      };
      const bool is_alike = one.kind == old.kind ||
                            (is_absence(one.kind) && is_absence(old.kind)) ||
                            (old.kind == "no-leader" && one.kind == "majority-lost");
      return is_alike && (old.nodes.empty() ||
                          std::ranges::find_first_of(old.nodes, one.nodes) != old.nodes.end());
    });
  };
  for (const auto& old : problems_) {
    if (old.severity != kNotice && !continues(old)) {
      add("resolved", "Resolved: " + old.cause);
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
