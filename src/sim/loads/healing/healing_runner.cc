#include "sim/loads/healing/healing_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/parse.h"
#include "base/words.h"
#include "model/cluster/meta.h"
#include "node/control/planning/replica_plan.h"
#include "sim/engine/chance.h"
#include "sim/loads/healing/healing_check.h"

namespace kvorum::sim {
namespace {

constexpr int kTicksUntilAway = 5;
constexpr Duration kObservationInterval = 10ms;
constexpr Duration kMoveStepTimeout = 700ms;
constexpr Duration kRebuildTimeout = 30s;

class HistoryRunner {
 public:
  HistoryRunner(Caller& caller, ByteView history, std::function<void(NodeId)> on_removal)
      : caller_(caller),
        cluster_(caller.cluster()),
        history_(history),
        on_removal_(std::move(on_removal)),
        tick_(cluster_.options().heal_ms * Duration(1ms) / kTicksUntilAway) {
    number_nodes();
  }

  void run() {
    run_list(history_, ',');
    reconnect();
    std::ranges::for_each(nodes_, [this](NodeId node) { start(node); });
  }

 private:
  using Nodes = std::vector<NodeId>;

  // The subject's voters come first, and then those of group 0. Zones take turns.
  void number_nodes() {
    const auto& options = cluster_.options();
    auto random = chance_of(options.seed, "history nodes");
    subject_ =
        PartitionId(1 + static_cast<std::uint32_t>(random.below(ordered_partitions(options))));
    nodes_ = cluster_.nodes_in_service();
    for (auto i = nodes_.size(); i > 1; --i) {
      std::swap(nodes_[i - 1], nodes_[random.below(i)]);
    }
    std::ranges::stable_sort(nodes_, {}, [this](NodeId node) {
      return std::pair(!cluster_.votes(node, subject_), !cluster_.votes(node, kMetaPartition));
    });
    for (auto i = options.zones; i > 0 && i < std::ssize(nodes_); ++i) {
      std::stable_partition(nodes_.begin() + i, nodes_.end(), [&](NodeId node) {
        return is_same_site(options, node, nodes_[bound_of(i - options.zones)]);
      });
    }
    first_voters_ = nodes_;
    std::erase_if(first_voters_, [this](NodeId node) { return !cluster_.votes(node, subject_); });
  }

  void run_list(ByteView events, char separator) {
    while (!events.empty() && cluster_.failure() == Failure::kNone) {
      auto event = take_until(events, separator);
      event.remove_prefix(event.starts_with(' ') ? 1 : 0);
      if (const auto times = event.find(" x "); times != ByteView::npos) {
        for (auto count = number(event.substr(0, times)); count > 0; --count) {
          run_list(event.substr(times + 3), ';');
        }
      } else {
        run_event(event);
      }
    }
  }

  void run_event(ByteView event) {
    event_ = event;
    cluster_.trace().text(cluster_.now(), "history", 0, event);
    const auto name = take_until(event, ' ');
    if (name == "wait") {
      return advance(number(event) * tick_, [] { return false; });
    }
    Nodes nodes;
    for (const auto word : split_words(event)) {
      nodes.push_back(node_named(word));
    }
    if (change_links(name, nodes) || await(name) || expect(name)) {
      return;
    }
    CHECK(!nodes.empty(), "{}", event_);
    std::ranges::for_each(nodes, [&](NodeId node) { run_for_node(name, node); });
  }

  void run_for_node(ByteView name, NodeId node) {
    if (name == "kill") {
      add_fault(faults_.down, node);
      cluster_.kill(node);
    } else if (name == "stall") {
      add_fault(faults_.stalled, node);
      cluster_.servers().at(node)->stall_disk(true);
    } else if (name == "start") {
      start(node);
    } else if (name == "remove") {
      remove(node);
    } else if (name == "await-mark") {
      advance(2 * kTicksUntilAway * tick_, [&] { return is_away(node); });
    } else {
      CHECK(name == "marked" || name == "unmarked", "{}", event_);
      if (is_away(node) != (name == "marked")) {
        report(fmt::format("node {} is not {}", node.value(), name));
      }
    }
  }

  bool change_links(ByteView name, const Nodes& nodes) {
    if (name == "isolate" || name == "deafen") {
      for (const auto node : nodes) {
        add_fault(faults_.cut_off, node);
        for (const auto other : nodes_) {
          has_node(nodes, other) ? void() : cut(other, node, name == "isolate");
        }
      }
    } else if (name == "cut" || name == "mute") {
      faults_.only_losses = false;
      for (const auto node : nodes) {
        faults_.first_fault.emplace(node, cluster_.now());
        node == nodes.front() ? void() : cut(nodes.front(), node, name == "cut");
      }
    } else if (name == "reconnect") {
      reconnect();
    } else {
      return false;
    }
    return true;
  }

  bool await(ByteView name) {
    if (name == "step") {
      advance(kMoveStepTimeout, [this, before = move_state()] { return move_state() != before; });
    } else if (name == "await-move") {
      eventually([this] { return receiver() ? "" : "no move begins"; });
    } else if (name == "await-vote") {
      eventually([this] {
        const auto* group = check_.running_group(subject_);
        return group != nullptr && has_node(group->config().voters, receiver().value_or(NodeId()))
                   ? check_.find_dependent(receiver().value_or(NodeId()), subject_)
                   : "no replacement gets a vote";
      });
    } else if (name == "elect") {
      elect();
    } else if (name == "rebalance") {
      rebalance();
    } else {
      return false;
    }
    return true;
  }

  bool expect(ByteView name) {
    if (name == "runs") {
      eventually([this] { return check_.find_stopped(); });
    } else if (name == "healed") {
      eventually([this] { return check_.find_stopped() + check_.find_unhealed(); });
      advance(tick_ / 2, [] { return false; });  // to commit the last promotion
    } else if (name == "healed-if-possible") {
      eventually([this] { return check_.can_heal() ? check_.find_unhealed() : ""; });
    } else if (name == "all-vote") {
      report(check_.find_shrunken());
    } else if (name == "unmoved") {
      report(check_.find_moved());
    } else if (name == "no-copy" || name == "copied-once") {
      report(check_.find_excess_copies(name == "no-copy" ? 0 : 1));
    } else {
      return false;
    }
    return true;
  }

  void add_fault(std::set<NodeId>& kind, NodeId node) {
    kind.insert(node);
    faults_.first_fault.emplace(node, cluster_.now());
  }

  void start(NodeId node) {
    if (faults_.down.erase(node) + faults_.stalled.erase(node) > 0) {
      faults_.only_losses = false;
      cluster_.servers().at(node)->stall_disk(false);
      cluster_.start(node);
    }
  }

  void cut(NodeId from, NodeId to, bool both_ways) {
    cluster_.network().cut(from, to);
    both_ways ? cut(to, from, false) : void();
  }

  void reconnect() {
    faults_.only_losses = faults_.only_losses && faults_.cut_off.empty();
    faults_.cut_off.clear();
    cluster_.network().calm();
  }

  // The cluster may refuse.
  void remove(NodeId node) {
    if (!faults_.leaving && faults_.works(node)) {
      faults_.leaving = node;
      faults_.only_losses = false;
      on_removal_(node);
      caller_.call({node}, {"KV.MEMBERS", "REMOVE", fmt::to_string(node.value())},
                   [](const wire::Reply&) {});
    }
  }

  void elect() {
    if (const auto old = cluster_.leader(kMetaPartition)) {
      faults_.first_fault.emplace(*old, cluster_.now());
      cluster_.freeze(*old, true);
      advance(tick_, [&] { return cluster_.leader(kMetaPartition) != old; });
      cluster_.freeze(*old, false);
    }
  }

  // This may move any replica, so it must end its history.
  void rebalance() {
    caller_.insist({nodes_.front()}, {"KV.KEYSPACE", "ALTER", "main", "replicas=3"});
    for (const auto node : nodes_) {
      if (!caller_.run_until(kRebuildTimeout,
                             [&] { return cluster_.placement(subject_)->names(node); })) {
        report(fmt::format("node {} receives no replica", node.value()));
      }
    }
  }

  NodeId node_named(ByteView word) const {
    if (word == "new-voter") {
      const auto added = node::nodes_except(cluster_.members().voters(), first_meta_voters_);
      return added.empty() ? nodes_.back() : added.front();
    }
    return word == "new" ? receiver().value_or(nodes_.back()) : nodes_.at(number(word));
  }

  bool is_away(NodeId node) const {
    const auto* member = cluster_.members().find(node);
    return member != nullptr && member->away;
  }

  std::optional<NodeId> receiver() const {
    const auto found = std::ranges::find_if(nodes_, [this](NodeId node) {
      return !has_node(first_voters_, node) && cluster_.votes(node, subject_);
    });
    return found == nodes_.end() ? std::nullopt : std::optional(*found);
  }

  // The table, the subject's proposed and committed configuration, and the receiver's replica.
  std::tuple<std::uint64_t, Index, bool, bool, bool> move_state() const {
    const auto* group = check_.running_group(subject_);
    const auto node = receiver();
    const auto* copy = node && cluster_.running(*node)
                           ? cluster_.servers().at(*node)->node().group(subject_)
                           : nullptr;
    return {cluster_.table().version, group != nullptr ? group->config_index() : Index(),
            group != nullptr && group->commit() >= group->config_index(), copy != nullptr,
            copy != nullptr && copy->last_index()};
  }

  // Tests `done` after every event, so that a fault can follow a step immediately.
  void advance(Duration timeout, const std::function<bool()>& done) {
    const auto end = cluster_.now() + timeout;
    cluster_.at(end, [] {});
    while (cluster_.now() < end && !done() && cluster_.step()) {
      if (cluster_.now() >= observe_at_) {
        observe_at_ = cluster_.now() + kObservationInterval;
        report(check_.observe());
      }
    }
  }

  void eventually(const std::function<std::string()>& find_violation) {
    advance(kRebuildTimeout + kTicksUntilAway * tick_, [&] { return find_violation().empty(); });
    report(find_violation());
  }

  void report(const std::string& why) {
    if (!why.empty()) {
      cluster_.fail(Failure::kSafety, "healing follows its rules",
                    fmt::format("{}, at '{}' in '{}' on the nodes {}", why, event_, history_,
                                join_nodes(nodes_)));
    }
  }

  static std::uint32_t number(ByteView text) {
    const auto value = parse_number<std::uint32_t>(text);
    CHECK(value.has_value(), "{}", text);
    return value.value_or(0);
  }

  Caller& caller_;
  Cluster& cluster_;
  ByteView history_;
  ByteView event_;
  std::function<void(NodeId)> on_removal_;
  Duration tick_;
  PartitionId subject_;  // the partition whose move the history follows
  Nodes nodes_;          // by their number in the history
  Nodes first_voters_;   // of the subject
  Nodes first_meta_voters_ = cluster_.members().voters();
  HistoryFaults faults_;
  HealingCheck check_{cluster_, faults_};
  Instant observe_at_;
};

}  // namespace

void run_healing_history(Caller& caller, ByteView events,
                         const std::function<void(NodeId)>& on_removal) {
  HistoryRunner(caller, events, on_removal).run();
}

}  // namespace kvorum::sim
