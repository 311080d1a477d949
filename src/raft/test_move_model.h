// An exhaustive model of moving and deleting the replicas of one Raft group.
//
// Group 0 holds a history of placement tables, and each configuration carries a table's number.
// The model keeps its states small as follows:
// - A node may act on any table of the history, which covers lag and the fallback after a crash.
// - Table 0 names every node, so a deleted replica may return at any time. An absent replica is
//   therefore an empty one that takes no step.
// - Any append that was ever sent, and a report of any committed configuration, may still arrive.
// - Replies arrive at once. A leader may act on an acknowledgement much later.
// - Logs hold only configurations and each leader's first entry, so a leader needs only the
//   acknowledgements of its last entry and of its latest configuration.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace kvorum::raft::move_model {

constexpr int kMaxNodes = 5;
constexpr int kMaxTerms = 3;

using NodeSet = std::uint8_t;
using Plan = std::vector<NodeSet>;  // the wanted nodes of tables 1, 2, ...

constexpr NodeSet only(int node) { return static_cast<NodeSet>(1 << node); }
constexpr NodeSet first_nodes(int count) { return static_cast<NodeSet>(only(count) - 1); }
constexpr bool contains(NodeSet set, int node) { return (set & only(node)) != 0; }
constexpr bool is_majority(NodeSet set, NodeSet voters) {
  return 2 * std::popcount(static_cast<NodeSet>(set & voters)) > std::popcount(voters);
}

struct Bounds {
  int nodes;
  int terms;
  Plan plan;
};

struct Rules {
  bool leader_checks_number = true;
  bool promotion_needs_latest_ack = true;
  bool drop_checks_number = true;
  bool deletion_checks_number = true;
  bool keeps_term = true;
  bool keeps_vote = true;
  bool keeps_old_floor = true;
  bool voter_checks_floor = true;
  bool candidate_checks_floor = true;
  // The order of healing: a replacement catches up, an old voter is demoted, and the replacement is
  // promoted. Otherwise voters change in any order.
  bool demotes_first = false;
};

constexpr std::string_view kTwoLeaders = "two leaders in one term";
constexpr std::string_view kIncompleteLeader = "a leader lacks a committed entry";
constexpr std::string_view kOnMinority = "a committed entry is on less than a majority";

struct Outcome {
  std::size_t states = 0;
  std::string_view violation;
  std::string trace;      // a shortest path to the violation
  bool finished = false;  // the last table is in effect, and all other replicas were deleted
  bool returned = false;  // a node that deleted its replica has committed an entry as leader
  int fewest_voters = kMaxNodes;  // of any committed configuration
};

// All logs of a search form a tree, in which a log is identified by its last entry.
class LogTree {
 public:
  using Id = std::uint32_t;  // greater than the id of each proper prefix
  static constexpr Id kEmpty = 0;

  struct Entry {
    Id previous = kEmpty;
    int term = 0;
    int index = 0;
    NodeSet voters = 0;
    int number = 0;
  };

  explicit LogTree(NodeSet voters) : entries_{{.voters = voters}}, children_(1) {}

  Entry operator[](Id log) const { return entries_[log]; }

  Id append(Id log, int term, NodeSet voters, int number) {
    for (const Id child : children_[log]) {
      const Entry& entry = entries_[child];
      if (entry.term == term && entry.voters == voters && entry.number == number) {
        return child;
      }
    }
    const auto id = static_cast<Id>(entries_.size());
    entries_.push_back({log, term, entries_[log].index + 1, voters, number});
    children_[log].push_back(id);
    children_.emplace_back();
    return id;
  }

  bool starts_with(Id log, Id prefix) const {
    while (log > prefix) {
      log = entries_[log].previous;
    }
    return log == prefix;
  }

  // Every entry but the first of a term is a configuration.
  Id latest_config(Id log) const {
    while (log != kEmpty && entries_[log].term != entries_[entries_[log].previous].term) {
      log = entries_[log].previous;
    }
    return log;
  }

  bool is_behind(Id log, Id other) const { return position(log) < position(other); }

 private:
  std::pair<int, int> position(Id log) const { return {entries_[log].term, entries_[log].index}; }

  std::vector<Entry> entries_;
  std::vector<std::vector<Id>> children_;
};

enum class Role : std::uint8_t { kFollower, kCandidate, kLeader };

struct Replica {
  LogTree::Id log = LogTree::kEmpty;
  LogTree::Id floor = LogTree::kEmpty;
  std::uint8_t term = 0;
  bool voted = false;
  Role role = Role::kFollower;
  NodeSet replies = 0;    // a candidate's votes, or a leader's acknowledgements
  NodeSet caught_up = 0;  // wanted learners that acknowledged the latest configuration
  std::array<std::uint8_t, 3> padding{};

  void follow(int new_term) {
    voted = voted && new_term == term;
    term = static_cast<std::uint8_t>(new_term);
    role = Role::kFollower;
    replies = 0;
    caught_up = 0;
  }
};

struct State {
  std::array<Replica, kMaxNodes> replicas{};
  std::array<LogTree::Id, kMaxTerms + 1> sent{};       // by the leader of each term
  std::array<LogTree::Id, kMaxTerms + 1> committed{};  // by the leader of each term
  std::uint16_t number = 0;                            // of the latest table
  std::uint8_t dropped = 0;                            // a bit for each table that lost `leaving`
  bool two_leaders = false;

  std::string_view bytes() const { return {reinterpret_cast<const char*>(this), sizeof(State)}; }
};
static_assert(std::has_unique_object_representations_v<State>);

struct Step {
  int node;
  const char* action;
  int argument;
};
constexpr int kGroupZero = -1;

// The visited states in breadth-first order, with an open-addressing index.
class Visited {
 public:
  std::size_t size() const { return visits_.size(); }
  State operator[](std::size_t at) const { return visits_[at].state; }

  void add(const State& state, std::size_t parent, Step step) {
    if (2 * size() >= slots_.size()) {
      slots_.assign(4 * slots_.size(), 0);
      for (std::uint32_t at = 0; at < size(); ++at) {
        slot_of(visits_[at].state) = at + 1;
      }
    }
    if (auto& slot = slot_of(state); slot == 0) {
      visits_.push_back({state, parent, step});
      slot = static_cast<std::uint32_t>(size());
    }
  }

  std::string trace(std::size_t at) const {
    std::string lines;
    for (; at != 0; at = visits_[at].parent) {
      const auto [node, action, argument] = visits_[at].step;
      const auto actor = node == kGroupZero ? "group 0" : "node " + std::to_string(node);
      lines.insert(0, actor + " " + action + " " + std::to_string(argument) + "\n");
    }
    return lines;
  }

 private:
  struct Visit {
    State state;
    std::size_t parent;
    Step step;
  };

  std::uint32_t& slot_of(const State& state) {
    for (auto hash = std::hash<std::string_view>()(state.bytes());; ++hash) {
      auto& slot = slots_[hash & (slots_.size() - 1)];
      if (slot == 0 || visits_[slot - 1].state.bytes() == state.bytes()) {
        return slot;
      }
    }
  }

  std::deque<Visit> visits_;
  std::vector<std::uint32_t> slots_ = std::vector<std::uint32_t>(1024);
};

class Search {
 public:
  Search(Bounds bounds, Rules rules)
      : bounds_(std::move(bounds)), rules_(rules), logs_(first_nodes(bounds_.nodes)) {}

  Outcome run() && {
    Outcome outcome;
    for (add(State(), {}); at_ < visited_.size(); ++at_) {
      state_ = visited_[at_];
      outcome.violation = violation();
      if (!outcome.violation.empty()) {
        outcome.trace = visited_.trace(at_);
        break;
      }
      outcome.finished = outcome.finished || has_finished();
      outcome.returned = outcome.returned || has_returned();
      outcome.fewest_voters =
          std::min(outcome.fewest_voters, std::popcount(logs_[committed()].voters));
      expand();
    }
    outcome.states = visited_.size();
    return outcome;
  }

 private:
  void add(const State& next, Step step) { visited_.add(next, at_, step); }

  NodeSet wanted(int number) const {
    return number == 0 ? first_nodes(bounds_.nodes) : bounds_.plan[number - 1];
  }

  // The wanted and leaving nodes of the first and of the last table with this number.
  NodeSet first_holders(int number) const {
    return number == 0 ? wanted(0) : wanted(number) | last_holders(number - 1);
  }
  NodeSet last_holders(int number) const {
    return contains(state_.dropped, number) ? wanted(number) : first_holders(number);
  }

  LogTree::Id committed() const { return std::ranges::max(state_.committed); }

  template <class Predicate>
  NodeSet nodes_where(Predicate predicate) const {
    NodeSet set = 0;
    for (int node = 0; node < bounds_.nodes; ++node) {
      if (predicate(state_.replicas[node])) {
        set |= only(node);
      }
    }
    return set;
  }

  std::string_view violation() const {
    if (state_.two_leaders) {
      return kTwoLeaders;
    }
    for (int term = 1; term <= bounds_.terms; ++term) {
      for (int earlier = 1; earlier < term && state_.sent[term] != LogTree::kEmpty; ++earlier) {
        if (!logs_.starts_with(state_.sent[term], state_.committed[earlier])) {
          return kIncompleteLeader;
        }
      }
    }
    const NodeSet complete =
        nodes_where([this](const Replica& one) { return logs_.starts_with(one.log, committed()); });
    return is_majority(complete, logs_[committed()].voters) ? "" : kOnMinority;
  }

  bool has_finished() const {
    const NodeSet kept = nodes_where([](const Replica& one) {
      return one.log != LogTree::kEmpty || one.floor == LogTree::kEmpty;
    });
    return state_.number == bounds_.plan.size() && contains(state_.dropped, state_.number) &&
           kept == bounds_.plan.back();
  }

  bool has_returned() const {
    return std::ranges::any_of(state_.replicas, [this](const Replica& one) {
      return one.floor != LogTree::kEmpty && one.role == Role::kLeader && one.log == committed();
    });
  }

  void expand() {
    change_table();
    drop_leaving();
    for (int node = 0; node < bounds_.nodes; ++node) {
      const Replica& replica = state_.replicas[node];
      stand(node);
      delete_replica(node);
      for (int term = std::max<int>(replica.term, 1); term <= bounds_.terms; ++term) {
        receive_entries(node, term);
      }
      if (replica.role == Role::kCandidate) {
        collect_vote(node);
      } else if (replica.role == Role::kLeader && replica.log == state_.committed[replica.term]) {
        reconfigure(node);
      } else if (replica.role == Role::kLeader) {
        commit(node);
      }
      if (replica.role != Role::kFollower) {
        crash(node);
      }
    }
  }

  void change_table() {
    if (state_.number < bounds_.plan.size()) {
      State next = state_;
      ++next.number;
      add(next, {kGroupZero, "creates table", next.number});
    }
  }

  void drop_leaving() {
    for (auto log = committed(); log != LogTree::kEmpty; log = logs_[log].previous) {
      const auto report = logs_[log];
      if (report.voters == wanted(state_.number) && report.voters != last_holders(state_.number) &&
          (report.number == state_.number || !rules_.drop_checks_number)) {
        State next = state_;
        next.dropped |= only(state_.number);
        add(next, {kGroupZero, "drops the leaving nodes on a report with number", report.number});
      }
    }
  }

  void delete_replica(int node) {
    const Replica& old = state_.replicas[node];
    int number = rules_.deletion_checks_number ? logs_[old.log].number : 0;
    while (number <= state_.number && contains(last_holders(number), node)) {
      ++number;
    }
    if (number > state_.number) {
      return;
    }
    State next = state_;
    next.replicas[node] = {.floor = rules_.keeps_old_floor && logs_.is_behind(old.log, old.floor)
                                        ? old.floor
                                        : old.log,
                           .term = rules_.keeps_term ? old.term : std::uint8_t{0},
                           .voted = rules_.keeps_vote && old.voted};
    add(next, {node, "deletes its replica under table", number});
  }

  // A follower has no volatile state. A leader may have sent an entry that it has not synced.
  void crash(int node) {
    State next = state_;
    Replica& replica = next.replicas[node];
    replica.follow(replica.term);
    add(next, {node, "crashes in term", replica.term});
    if (state_.replicas[node].role == Role::kLeader &&
        replica.log != next.committed[replica.term]) {
      replica.log = logs_[replica.log].previous;
      add(next, {node, "crashes and loses its last entry in term", replica.term});
    }
  }

  void stand(int node) {
    const Replica& old = state_.replicas[node];
    if (!contains(logs_[old.log].voters, node) ||
        (rules_.candidate_checks_floor && logs_.is_behind(old.log, old.floor))) {
      return;
    }
    for (int term = old.term + 1; term <= bounds_.terms; ++term) {
      State next = state_;
      next.replicas[node].follow(term);
      next.replicas[node].role = Role::kCandidate;
      grant_vote(next, node, node);
      add(next, {node, "stands in term", term});
    }
  }

  void collect_vote(int node) {
    const Replica& candidate = state_.replicas[node];
    for (int peer = 0; peer < bounds_.nodes; ++peer) {
      const Replica& voter = state_.replicas[peer];
      const bool free =
          voter.term < candidate.term || (voter.term == candidate.term && !voter.voted);
      if (free && contains(logs_[candidate.log].voters, peer) &&
          !logs_.is_behind(candidate.log, voter.log) &&
          !(rules_.voter_checks_floor && logs_.is_behind(candidate.log, voter.floor))) {
        State next = state_;
        next.replicas[peer].follow(candidate.term);
        grant_vote(next, peer, node);
        add(next, {peer, "votes for node", node});
      }
    }
  }

  void grant_vote(State& next, int voter, int node) {
    Replica& candidate = next.replicas[node];
    next.replicas[voter].voted = true;
    candidate.replies |= only(voter);
    const auto config = logs_[candidate.log];
    if (is_majority(candidate.replies, config.voters)) {
      next.two_leaders = next.sent[candidate.term] != LogTree::kEmpty;
      candidate.role = Role::kLeader;
      append(next, node, config.voters, config.number);
    }
  }

  void append(State& next, int node, NodeSet voters, int number) {
    Replica& leader = next.replicas[node];
    leader.log = logs_.append(leader.log, leader.term, voters, number);
    leader.replies = only(node);
    leader.caught_up = 0;
    next.sent[leader.term] = leader.log;
  }

  // The leader of `term` has sent each prefix of its log to all nodes that were members since.
  void receive_entries(int node, int term) {
    const Replica& old = state_.replicas[node];
    if (old.role == Role::kLeader && old.term == term) {
      return;
    }
    bool member = false;
    for (auto log = state_.sent[term]; log != LogTree::kEmpty; log = logs_[log].previous) {
      const auto entry = logs_[log];
      member = member ||
               (entry.term == term && contains(entry.voters | first_holders(entry.number), node));
      if (!member) {
        continue;
      }
      State next = state_;
      const bool known = logs_.starts_with(old.log, log);
      next.replicas[node].follow(term);
      next.replicas[node].log = known ? old.log : log;
      for (Replica& leader : next.replicas) {
        if (leader.role == Role::kLeader && leader.term == term) {
          acknowledge(leader, node, log);
        }
      }
      add(next, {node, "receives entries through index", entry.index});
      if (known) {
        return;
      }
    }
  }

  void acknowledge(Replica& leader, int node, LogTree::Id log) const {
    const auto config = logs_[leader.log];
    if (contains(config.voters, node)) {
      if (log == leader.log && log != state_.committed[leader.term]) {
        leader.replies |= only(node);
      }
    } else if (contains(wanted(config.number), node) &&
               logs_.starts_with(log, logs_.latest_config(leader.log))) {
      leader.caught_up |= only(node);
    }
  }

  void commit(int node) {
    const Replica& leader = state_.replicas[node];
    if (is_majority(leader.replies, logs_[leader.log].voters)) {
      State next = state_;
      next.committed[leader.term] = leader.log;
      next.replicas[node].replies = 0;
      add(next, {node, "commits index", logs_[leader.log].index});
    }
  }

  bool is_in_order(const Replica& leader, bool demotes) const {
    const auto config = logs_[leader.log];
    const int surplus = std::popcount(config.voters) - std::popcount(wanted(config.number));
    return !rules_.demotes_first ||
           (demotes ? surplus > 0 || (surplus == 0 && leader.caught_up != 0) : surplus < 0);
  }

  void reconfigure(int node) {
    const Replica& leader = state_.replicas[node];
    const auto config = logs_[leader.log];
    const auto propose = [&](NodeSet voters, int number, const char* action, int argument) {
      State next = state_;
      append(next, node, voters, number);
      add(next, {node, action, argument});
    };
    // Only a crash makes a table fall back, so only a leader's first change can use a stale one.
    const bool first_change = logs_[config.previous].term != leader.term;
    const int oldest = first_change && !rules_.leader_checks_number ? 0 : config.number;
    for (int number = oldest; number <= state_.number; ++number) {
      if (number != config.number) {
        propose(config.voters, number, "stamps number", number);
      }
    }
    for (int peer = 0; peer < bounds_.nodes; ++peer) {
      const bool votes = contains(config.voters, peer);
      if (peer == node || votes == contains(wanted(config.number), peer) ||
          !is_in_order(leader, votes)) {
        continue;
      }
      if (votes || contains(leader.caught_up, peer) || !rules_.promotion_needs_latest_ack) {
        propose(config.voters ^ only(peer), config.number, votes ? "demotes node" : "promotes node",
                peer);
      }
    }
  }

  Bounds bounds_;
  Rules rules_;
  LogTree logs_;
  Visited visited_;
  std::size_t at_ = 0;
  State state_;  // the one at `at_`
};

inline Outcome search(Bounds bounds, Rules rules = {}) {
  return Search(std::move(bounds), rules).run();
}

}  // namespace kvorum::raft::move_model
