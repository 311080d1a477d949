#include "node/control/members/test_change_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <unordered_set>
#include <utility>
#include <vector>

#include "node/control/members/member_plan.h"
#include "node/control/planning/placement_plan.h"
#include "node/control/planning/replacement.h"
#include "node/control/planning/voter_plan.h"

namespace kvorum::node::change_model {
namespace {

using Nodes = std::vector<NodeId>;

enum class Kind : std::uint8_t {
  kRemove,
  kCancel,
  kAdd,
  kMembers,
  kVoters,
  kReplicas,
  kPlacedVoters,
  kPhase,
  kAway,
  kDie
};

struct Action {
  Kind kind;
  NodeId node = {};

  bool is_command() const { return kind <= Kind::kAdd; }
  std::string text() const {
    constexpr std::array kNames = {"remove",   "cancel",        "add",   "members", "voters",
                                   "replicas", "placed-voters", "phase", "away",    "die"};
    const std::string name = kNames.at(static_cast<std::size_t>(kind));
    return node ? fmt::format("{} {}", name, node.value()) : name;
  }
};

struct State {
  KeyspaceTable table;
  Nodes up;
  raft::Config common;  // of group 0
  raft::Config placed;

  const Keyspace& ordered() const { return table.keyspaces.front(); }
  const Keyspace& leaderless() const { return table.keyspaces.back(); }
  bool has_majority(const Nodes& voters) const {
    return 2 * nodes_except(voters, up).size() < voters.size();
  }
  bool is_settled() const {
    return !is_changing(table) && table.members.in_state(MemberState::kActive) == up &&
           common.voters == table.members.voters() &&
           placed.voters == ordered().placement.replicas.front();
  }
};

// Placement numbers are left out, since only their equality matters.
std::string key_of(const State& state) {
  std::string key;
  const auto put = [&key](auto... values) { ((key += static_cast<char>(values)), ...); };
  const auto put_nodes = [&](const Nodes& nodes) {
    put(nodes.size());
    for (const auto node : nodes) {
      put(node.value());
    }
  };
  const auto& list = state.table.members;
  put(list.next_id().value(), list.members.size(),
      state.placed.placement == state.ordered().placement.number);
  for (const auto& member : list.members) {
    put(member.id.value(), member.state, member.voter, member.forced, member.away);
  }
  for (const auto& keyspace : state.table.keyspaces) {
    const auto& placement = keyspace.placement;
    put(placement.phase);
    put_nodes(placement.nodes);
    put_nodes(placement.skipped);
    std::ranges::for_each(placement.replicas, put_nodes);
    std::ranges::for_each(placement.others, put_nodes);
  }
  put_nodes(state.up);
  put_nodes(state.common.voters);
  put_nodes(state.placed.voters);
  return key;
}

// A leaderless round needs every holder that is not skipped; progress_of() waits for the dead ones.
ClusterView view_of(const State& state, const Bounds& bounds) {
  ClusterView view;
  view.self = state.up.front();
  view.configurations = {state.common.voters};
  view.groups_settled = true;
  for (const auto& member : state.table.members.members) {
    view.replicas.push_back(member.id);
  }
  view.up = bounds.stalls ? view.replicas : state.up;
  view.common_leaders = {view.self};
  view.health.replace_after = 1s;
  view.health.silent = nodes_except(view.replicas, state.up);
  auto& group = view.groups[state.ordered().first_partition];
  group.leader = *std::ranges::find_first_of(state.placed.voters, state.up);
  group.config = state.placed;
  const auto& fast = state.leaderless();
  for (const auto node : state.up) {
    view.reports[node] = {true, state.up, {{fast.first_partition, {fast.placement.number, 1}}}};
    view.placement_reports[node].placement = state.ordered().placement.number;
  }
  return view;
}

// One step of Reconfigurer.
void reconfigure(raft::Config& config, const Nodes& wanted, std::uint64_t number,
                 const State& state) {
  if (std::exchange(config.placement, number) != number) {
    return;
  }
  auto& voters = config.voters;
  auto unwanted = nodes_except(voters, wanted);
  const auto missing = nodes_except(wanted, voters);
  if (const auto ready = std::ranges::find_first_of(missing, state.up); ready != missing.end()) {
    const auto away = std::ranges::find_first_of(unwanted, away_members(state.table.members));
    if (away != unwanted.end() && voters.size() >= wanted.size() && voters.size() % 2 == 1) {
      std::erase(voters, *away);
    } else {
      voters.insert(std::ranges::lower_bound(voters, *ready), *ready);
    }
    return;
  }
  if (voters.size() <= wanted.size()) {
    unwanted = number != 0
                   ? Nodes()
                   : nodes_except(unwanted, state.table.members.in_state(MemberState::kActive));
  }
  if (unwanted.empty()) {
    return;
  }
  const auto dead = nodes_except(unwanted, state.up);
  if (auto rest = nodes_except(voters, {(dead.empty() ? unwanted : dead).front()});
      state.has_majority(rest)) {
    voters = std::move(rest);
  }
}

// The cluster's own steps come first, which finds most ways out without backtracking.
std::vector<Action> actions_in(const State& state) {
  std::vector<Action> actions{
      {Kind::kMembers}, {Kind::kVoters}, {Kind::kReplicas}, {Kind::kPlacedVoters}, {Kind::kPhase}};
  for (const auto& member : state.table.members.members) {
    if (member.state == MemberState::kLeaving) {
      actions.push_back({Kind::kCancel, member.id});
    }
    if (member.state < MemberState::kStopping) {
      actions.push_back({Kind::kRemove, member.id});
      actions.push_back({has_node(state.up, member.id) ? Kind::kDie : Kind::kAway, member.id});
    }
  }
  actions.push_back({Kind::kAdd, state.table.members.next_id()});
  return actions;
}

class Search {
 public:
  Search(Bounds bounds, Rules rules) : bounds_(std::move(bounds)), rules_(rules) {}

  Outcome run() {
    struct Visit {
      State state;
      int commands = 0;
      int deaths = 0;
      std::string history = {};
    };
    Keys seen;
    for (std::deque<Visit> queue{{first_state()}}; !queue.empty(); queue.pop_front()) {
      const auto& visit = queue.front();
      if (Keys tried;
          has_enough_machines(visit.state) && !has_way_out(visit.state, bounds_.spares, tried)) {
        return {seen.size(), "start" + visit.history};
      }
      const auto view = view_of(visit.state, bounds_);
      for (const auto action : actions_in(visit.state)) {
        const int commands = visit.commands + (action.is_command() ? 1 : 0);
        const int deaths = visit.deaths + (action.kind == Kind::kDie ? 1 : 0);
        if (commands > bounds_.commands || deaths > bounds_.deaths) {
          continue;
        }
        if (auto next = visit.state;
            apply(next, action, view) &&
            seen.insert(key_of(next) + static_cast<char>(commands) + static_cast<char>(deaths))
                .second) {
          check_member_transitions(visit.state.table.members, next.table.members);
          queue.push_back(
              {std::move(next), commands, deaths, visit.history + ", " + action.text()});
        }
      }
    }
    return {seen.size(), {}};
  }

 private:
  using Keys = std::unordered_set<std::string>;

  static NodeAddress address_of(NodeId node) { return {fmt::format("h{}", node.value()), 1, 2}; }
  std::string zone_of(NodeId node) const {
    return bounds_.zones.empty() ? "" : bounds_.zones.substr(node.value() - 1, 1);
  }

  // Both partitions are on nodes 1 to 3.
  State first_state() const {
    State state;
    auto& list = state.table.members;
    list.version = 1;
    for (NodeId node(1); node.value() <= bounds_.nodes; node = node.next()) {
      state.up.push_back(node);
      list.members.push_back({.id = node, .address = address_of(node), .zone = zone_of(node)});
    }
    state.placed.voters = {NodeId(1), NodeId(2), NodeId(3)};
    for (const ByteView engine : {"ordered", "leaderless"}) {
      const std::vector<ByteView> words{engine, "partitions=1"};
      auto& placement =
          state.table.add(parse_keyspace(engine, words, bounds_.nodes).value()).placement;
      placement.number = placement.complete = state.placed.placement = 1;
      placement.wanted_n = kMinPlacedReplicas;
      placement.nodes = state.up;
      placement.replicas = {state.placed.voters};
    }
    fill_voters(list, view_of(state, bounds_));
    state.common.voters = list.voters();
    return state;
  }

  // Returns false if the action is refused, or costs a majority.
  bool apply(State& state, Action action, const ClusterView& view) const {
    auto& table = state.table;
    const auto node = action.node;
    const auto& placement = state.ordered().placement;
    switch (action.kind) {
      case Kind::kRemove:
        return remove_member(table, {node, !has_node(state.up, node), true}, view).has_value();
      case Kind::kCancel:
        return cancel_removal(table, node, view).has_value();
      case Kind::kAdd:
        if (!add_member(table, {address_of(node)}, view)) {
          return false;
        }
        table.members.find(node)->zone = zone_of(node);
        state.up.push_back(node);
        break;
      case Kind::kMembers:
        replace_absent_voter(table, view);
        advance_members(table, view, true);
        state.up = nodes_except(state.up, table.members.in_state(MemberState::kStopping));
        break;
      case Kind::kVoters:
        reconfigure(state.common, table.members.voters(), 0, state);
        break;
      case Kind::kReplicas:
        advance_replica_moves(table, view);
        break;
      case Kind::kPlacedVoters:
        reconfigure(state.placed, placement.replicas.front(), placement.number, state);
        break;
      case Kind::kPhase:
        advance_placement(table.keyspaces.back(), table.members, view);
        break;
      case Kind::kAway:
        table.members.find(node)->away = bounds_.heals;
        break;
      case Kind::kDie:
        std::erase(state.up, node);
        break;
    }
    const bool runs =
        state.has_majority(state.common.voters) && state.has_majority(state.placed.voters);
    CHECK(runs || action.kind == Kind::kDie, "the step '{}' costs a majority", action.text());
    return runs;
  }

  // A leaving node that has given up everything does not count.
  bool has_enough_machines(const State& state) const {
    const auto can_stay = [&](NodeId node) {
      return state.table.members.find(node)->state != MemberState::kLeaving ||
             has_node(state.common.voters, node) || state.ordered().placement.names(node) ||
             state.leaderless().placement.names(node);
    };
    return std::cmp_greater_equal(std::ranges::count_if(state.up, can_stay) + bounds_.spares,
                                  kMinPlacedReplicas);
  }

  bool may_use(Action action, const State& state, int spares) const {
    const auto& list = state.table.members;
    const bool is_only_change = std::ranges::all_of(list.members, [&](const ClusterMember& one) {
      return one.id == action.node || one.state == MemberState::kActive ||
             one.state == MemberState::kLost;
    });
    switch (action.kind) {
      case Kind::kRemove:
        return !has_node(state.up, action.node) && (rules_.removes_during_change || is_only_change);
      case Kind::kCancel:
        return rules_.cancels;
      case Kind::kAdd:
        return spares > 0 && (rules_.joins_during_change || is_only_change);
      default:
        return action.kind != Kind::kDie && action.kind != Kind::kAway;
    }
  }

  bool has_way_out(const State& state, int spares, Keys& tried) {
    const auto key = key_of(state) + static_cast<char>(spares);
    if (!tried.insert(key).second) {
      return false;
    }
    if (solved_.contains(key) || state.is_settled()) {
      return true;
    }
    const auto view = view_of(state, bounds_);
    for (const auto action : actions_in(state)) {
      if (!may_use(action, state, spares)) {
        continue;
      }
      if (auto next = state;
          apply(next, action, view) &&
          has_way_out(next, spares - (action.kind == Kind::kAdd ? 1 : 0), tried)) {
        solved_.insert(key);
        return true;
      }
    }
    return false;
  }

  Bounds bounds_;
  Rules rules_;
  Keys solved_;
};

}  // namespace

Outcome search(const Bounds& bounds, Rules rules) { return Search(bounds, rules).run(); }

}  // namespace kvorum::node::change_model
