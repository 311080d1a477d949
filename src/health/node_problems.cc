#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "base/address.h"
#include "health/catch_ups.h"
#include "health/phrases.h"
#include "health/problems.h"
#include "model/cluster/members.h"
#include "text/counts.h"

namespace kvorum::status {
namespace {

struct AlarmText {
  Condition alarm;
  const char* kind;
  const char* severity;
  const char* predicate;  // follows "node 1 has"
  const char* effect;
  const char* remedy;
};

constexpr AlarmText kAlarmTexts[] = {
    {Condition::kDiskFull, "disk-full", kCritical, "a full disk",
     "Writes are refused with -DISKFULL, unless they delete data or fit the workers' reserve.",
     "Free disk space, enlarge the volume, or delete keys."},
    {Condition::kIntegrity, "quarantine", kCritical, "a damaged or diverged replica",
     "It is repaired once a majority has equal data.",
     "Start any nodes that are down. If the alarm stays, find the partition in `KV.STATUS`, and "
     "run `KV.REPAIR KEEP "
     "PARTITION` on one node whose data is right."},
    {Condition::kAboveBudget, "memory", kWarning, "exceeded the memory budget", "",
     "Delete keys, or restart with a larger `--memory-budget`."},
    {Condition::kClockSkew, "clock-skew", kWarning, "a clock that is over 500 ms off", "",
     "Check time synchronization."},
};

// The partitions that have something in common.
struct Affected {
  bool has_metadata = false;
  bool has_ordered = false;
  std::size_t partitions = 0;
  std::size_t total = 0;  // in their keyspaces
  std::vector<std::string> keyspaces;
  std::string purpose;  // of a lost quorum

  bool empty() const { return !has_metadata && partitions == 0; }

  std::string describe(ByteView lack) const {
    auto subject = partitions == total ? counted(total, "partition")
                                       : fmt::format("{} of {} partitions", partitions, total);
    subject += " of " + name_all("keyspace", keyspaces);
    if (has_metadata) {
      subject = partitions == 0 ? "the metadata" : "the metadata and " + subject;
    }
    return sentence(fmt::format("{} {} {}{}", subject,
                                partitions + (has_metadata ? 1 : 0) == 1 ? "has" : "have", lack,
                                has_ordered || purpose.empty() ? "" : " " + purpose));
  }
};

class NodeProblemFinder {
 public:
  NodeProblemFinder(const HealthFacts& facts, const Availability& availability,
                    const LinkDiagnosis& diagnosis, std::vector<Problem>& problems)
      : facts_(facts), availability_(availability), diagnosis_(diagnosis), problems_(problems) {}

  void run() {
    add_crash_loops();
    add_down();
    add_unusable();
    for (const auto cause : {FailingLink::Cause::kInjected, FailingLink::Cause::kOneWay,
                             FailingLink::Cause::kDown, FailingLink::Cause::kFull}) {
      add_links(cause);
    }
    add_unexplained();
    add_alarms();
    add_catching_up();
    if (!std::ranges::all_of(diagnosis_.faults(), &InjectedFault::fails_link)) {
      problems_.push_back(fault_notice(diagnosis_.faults()));
    }
  }

 private:
  Affected affected(const std::function<bool(const PartitionState&)>& condition) const {
    Affected result;
    for (const auto& state : availability_.partitions()) {
      if (!condition(state)) {
        continue;
      }
      const auto* keyspace = state.keyspace;
      result.has_ordered |= keyspace == nullptr || !keyspace->is_leaderless;
      if (keyspace == nullptr) {
        result.has_metadata = true;
        continue;
      }
      ++result.partitions;
      if (result.keyspaces.empty() || result.keyspaces.back() != keyspace->name) {
        result.keyspaces.push_back(keyspace->name);
        result.total += keyspace->partitions.size();
        result.purpose = state.lost_quorum != nullptr ? state.lost_quorum->purpose : "";
      }
    }
    return result;
  }

  static bool misses_any(const PartitionState& state, const NodeIds& nodes) {
    return std::ranges::any_of(nodes, [&](NodeId node) { return state.missing.contains(node); });
  }

  Affected lost_without(const NodeIds& nodes) const {
    return affected([&](const PartitionState& state) {
      return state.lost_quorum != nullptr && misses_any(state, nodes);
    });
  }

  // The running members that no earlier problem has named.
  NodeIds others_where(const std::function<bool(const NodeFacts&)>& condition) const {
    return members_where(facts_, [&](const NodeFacts& node) {
      return node.answers && !has_node(named_, node.id) && condition(node);
    });
  }

  // Except those whose silence has a known cause.
  NodeIds in_contact(Contact contact) const {
    return members_where(facts_, [&](const NodeFacts& node) {
      return availability_.contact(node.id) == contact && !has_node(named_, node.id) &&
             !has_node(diagnosis_.cut_off(), node.id);
    });
  }

  bool has_injected(FaultKind kind, const NodeIds& nodes) const {
    return std::ranges::any_of(diagnosis_.faults(), [&](const InjectedFault& fault) {
      return fault.command.kind == kind && has_node(nodes, fault.command.a);
    });
  }

  // `kvorum cluster start` refuses to run while any node of its cluster does.
  void mention_local_restart(Problem& problem) const {
    const auto is_local = [](const NodeFacts& node) {
      return is_loopback_host(split_host_port(node.address).host);
    };
    if (std::ranges::all_of(facts_.nodes, is_local)) {
      append_sentence(
          problem.remedy,
          fmt::format("In a local cluster, `kvorum cluster restart {0}{1}` starts node {0}.",
                      problem.nodes.front().value(), kDataPlaceholder));
    }
  }

  // A rule is stored at one end of its link, so it is unknown if that node's reports are lost.
  // The last report of a node that is down may be older than the rule.
  void mention_unknown_faults(Problem& problem) const {
    const auto unheard = members_where(facts_, [&](const NodeFacts& node) {
      const bool is_down = availability_.contact(node.id) == Contact::kDown &&
                           !has_node(diagnosis_.cut_off(), node.id);
      return has_node(problem.nodes, node.id) &&
             (is_down || node.summary.reads == Condition::kUnknown);
    });
    if (facts_.allows_faults && !unheard.empty()) {
      append_sentence(problem.remedy, "If you have injected a fault, run `KV.FAULT heal`.");
    }
  }

  // The `failed` nodes count in no quorum. The partitions decide the effect and the severity.
  void add_with_effect(Problem problem, const NodeIds& failed) {
    const auto lost = lost_without(failed);
    const auto weakened = affected([&](const PartitionState& state) {
      return state.keyspace != nullptr && state.is_under_replicated && misses_any(state, failed);
    });
    if (!lost.empty()) {
      problem.severity = kCritical;
      problem.keyspaces = lost.keyspaces;
      append_sentence(problem.effect, lost.describe("no quorum"));
    } else if (!weakened.empty()) {
      problem.keyspaces = weakened.keyspaces;
      append_sentence(problem.effect, weakened.describe("too few replicas"));
    }
    named_.insert(named_.end(), failed.begin(), failed.end());
    problems_.push_back(std::move(problem));
  }

  void add_failure(const char* kind, const NodeIds& nodes, std::string cause, std::string remedy) {
    if (!nodes.empty()) {
      add_with_effect({kind, kWarning, sentence(std::move(cause)), "", std::move(remedy), nodes},
                      nodes);
    }
  }

  std::vector<std::string> zones_within(const NodeIds& nodes) const {
    std::set<std::string> zones;
    for (const auto& node : facts_.nodes) {
      if (!node.zone.empty() && has_node(nodes, node.id)) {
        zones.insert(node.zone);
      }
    }
    for (const auto& node : facts_.nodes) {
      if (!is_removed(node) && !has_node(nodes, node.id)) {
        zones.erase(node.zone);
      }
    }
    return {zones.begin(), zones.end()};
  }

  void add_crash_loops() {
    const auto looping = members_where(facts_, [this](const NodeFacts& node) {
      return std::ranges::any_of(facts_.nodes, [&node](const NodeFacts& reporter) {
        return has_node(reporter.vitals.crash_looping, node.id);
      });
    });
    if (looping.empty()) {
      return;
    }
    auto stopped = looping;
    std::erase_if(stopped, [this](NodeId node) {
      return availability_.is_running(node) || has_node(diagnosis_.cut_off(), node);
    });
    auto remedy = fmt::format(
        "Read the end of the log of {}. If it shows no error, look for an out-of-memory kill with "
        "`journalctl -k`, and add memory or lower `--memory-budget`.",
        name_nodes(looping));
    remedy += stopped.empty() ? "" : " Then start " + name_nodes(stopped) + ".";
    add_with_effect({"crash-loop", kWarning,
                     sentence(nodes_with_verb(looping, "is", "are") +
                              " in a crash loop: several runs in a row have ended early"),
                     "", remedy, looping},
                    stopped);
  }

  void add_down() {
    const auto down = in_contact(Contact::kDown);
    if (down.empty()) {
      return;
    }
    auto problem = down_problem(down);
    if (const auto zones = zones_within(down); !zones.empty()) {
      problem.kind = "zone-down";
      problem.cause.insert(problem.cause.size() - 1,
                           ", and so is all of " + name_all("zone", zones));
    }
    if (lost_without(down).has_ordered) {
      problem.kind = "majority-lost";
      problem.remedy = fmt::format(
          "Start {}, or repair the network. Only if a majority is gone for good, run `kvorum "
          "recover`.",
          name_nodes(down));
    }
    mention_local_restart(problem);
    mention_unknown_faults(problem);
    add_with_effect(std::move(problem), down);
  }

  void add_unusable() {
    // A node with an empty directory answers no probes until it has received the metadata.
    auto frozen = in_contact(Contact::kUnresponsive);
    const auto empty = members_where(facts_, [&frozen](const NodeFacts& node) {
      return node.is_voteless && has_node(frozen, node.id);
    });
    std::erase_if(frozen, [&empty](NodeId node) { return has_node(empty, node); });
    if (!frozen.empty()) {
      auto problem = unresponsive_problem(frozen);
      mention_unknown_faults(problem);
      add_with_effect(std::move(problem), frozen);
    }
    const auto stalled = others_where(
        [](const NodeFacts& node) { return has_alarm(node, Condition::kDiskStalled); });
    add_failure("disk-stalled", stalled,
                nodes_with_verb(stalled, "has", "have") + " a stalled disk",
                has_injected(FaultKind::kDisk, stalled)
                    ? kFaultRemedy
                    : "Repair or replace the volume, and stop no other node until then.");
    auto voteless = others_where([](const NodeFacts& node) {
      return lacks_vote(node) && node.membership != MemberState::kJoining;
    });
    voteless.insert(voteless.end(), empty.begin(), empty.end());
    std::ranges::sort(voteless);
    add_failure(
        "no-vote", voteless,
        name_nodes(voteless) + " started with an empty or outdated data directory, and cannot vote",
        lost_without(voteless).has_ordered
            ? "Start all other nodes, or bring back the old directories. If neither is "
              "possible, run `kvorum recover`."
            : "Keep all other nodes running. The vote returns once the data is copied.");
    const auto doubtful = others_where(is_in_doubt);
    add_failure("in-doubt", doubtful,
                nodes_with_verb(doubtful, "refuses", "refuse") +
                    " leaderless requests after a long time without contact with a majority",
                "Restore that contact. The requests are then served again.");
  }

  // The replicas that lack the log because their leader is at the other end of one of the links.
  void add_unreached_replicas(const std::vector<FailingLink>& links, Problem& problem) const {
    std::map<NodeId, std::set<NodeId>> unreached;  // by leader
    const auto weakened = affected([&](const PartitionState& state) {
      bool is_affected = false;
      for (const auto node : state.unreached) {
        const auto is_its_link = [&](const FailingLink& one) {
          return one.joins(state.leader, node);
        };
        if (state.is_available() && std::ranges::any_of(links, is_its_link)) {
          unreached[state.leader].insert(node);
          is_affected = true;
        }
      }
      return is_affected;
    });
    if (weakened.empty()) {
      return;
    }
    std::vector<std::string> clauses;
    clauses.reserve(unreached.size());
    for (const auto& [leader, nodes] : unreached) {
      clauses.push_back(fmt::format("the leader on node {} does not reach {}", leader.value(),
                                    name_nodes({nodes.begin(), nodes.end()})));
    }
    append_sentence(problem.effect,
                    weakened.describe("too few replicas: " + join_clauses(std::move(clauses))));
    problem.keyspaces = weakened.keyspaces;
  }

  void add_links(FailingLink::Cause cause) {
    auto links = diagnosis_.links();
    std::erase_if(links, [cause](const FailingLink& link) { return link.cause != cause; });
    if (links.empty()) {
      return;
    }
    auto problem = link_problem(links, diagnosis_.faults());
    if (cause == FailingLink::Cause::kDown || cause == FailingLink::Cause::kOneWay) {
      mention_unknown_faults(problem);
    }
    add_unreached_replicas(links, problem);
    auto cut_off = diagnosis_.cut_off();
    std::erase_if(cut_off, [&problem](NodeId node) { return !has_node(problem.nodes, node); });
    add_with_effect(std::move(problem), cut_off);
  }

  // Every unavailable partition appears in some problem.
  void add_unexplained() {
    const auto lost = affected([this](const PartitionState& state) {
      return state.lost_quorum != nullptr && !misses_any(state, named_);
    });
    if (!lost.empty()) {
      problems_.push_back({"majority-lost",
                           kCritical,
                           "Too few replicas are in contact with each other.",
                           lost.describe("no quorum"),
                           "Repair the broken links, or let the removal of a node finish.",
                           {},
                           lost.keyspaces});
    }
    if (const auto electing = affected(&PartitionState::lacks_leader); !electing.empty()) {
      problems_.push_back(
          {"no-leader",
           kCritical,
           "A majority is running, but no leader is known.",
           electing.describe("no leader"),
           "Wait for the election. If this lasts, check the links, and whether disk or network "
           "latency exceeds `election_timeout_ms`.",
           {},
           electing.keyspaces});
    }
  }

  void add_alarms() {
    for (const auto& text : kAlarmTexts) {
      const auto nodes =
          members_where(facts_, [&](const NodeFacts& node) { return has_alarm(node, text.alarm); });
      const bool is_injected =
          text.alarm == Condition::kClockSkew && has_injected(FaultKind::kClock, nodes);
      if (!nodes.empty()) {
        problems_.push_back(
            {text.kind, text.severity,
             sentence(fmt::format("{} {}", nodes_with_verb(nodes, "has", "have"), text.predicate)),
             text.effect, is_injected ? kFaultRemedy : text.remedy, nodes});
      }
    }
  }

  void add_catching_up() {
    const auto behind = others_where(is_catching_up);
    if (behind.empty()) {
      return;
    }
    const auto catch_ups = list_catch_ups(facts_);
    problems_.push_back(
        {"catching-up", kWarning, sentence(nodes_with_verb(behind, "is", "are") + " catching up"),
         describe_catch_ups(catch_ups, behind),
         stalled_catch_up_remedy(catch_ups, behind).value_or("Wait before you stop another node."),
         behind});
  }

  const HealthFacts& facts_;
  const Availability& availability_;
  const LinkDiagnosis& diagnosis_;
  std::vector<Problem>& problems_;
  NodeIds named_;  // by add_with_effect()
};

}  // namespace

void add_node_problems(const HealthFacts& facts, const Availability& availability,
                       const LinkDiagnosis& diagnosis, std::vector<Problem>& problems) {
  NodeProblemFinder(facts, availability, diagnosis, problems).run();
}

}  // namespace kvorum::status
