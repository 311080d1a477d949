#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "model/members.h"
#include "model/status/catch_ups.h"
#include "model/status/phrases.h"
#include "model/status/problems.h"
#include "text/counts.h"

namespace kvorum::status {
namespace {

constexpr std::size_t kMaxNamedLinks = 4;

struct AlarmText {
  const char* alarm;
  const char* kind;
  const char* severity;
  const char* predicate;  // follows "node 1 has"
  const char* effect;
  const char* remedy;
};

constexpr AlarmText kAlarmTexts[] = {
    {"disk-full", "disk-full", kCritical, "a full disk", "Writes are refused with -DISKFULL.",
     "Free disk space, enlarge the volume, or delete keys."},
    {"integrity", "quarantine", kCritical, "a damaged or diverged replica",
     "It is repaired once a majority has equal data.",
     "Start any nodes that are down. If the alarm stays, find the partition in `KV.STATUS`, and "
     "run `KV.REPAIR KEEP "
     "PARTITION` on one node whose data is right."},
    {"above-budget", "memory", kWarning, "exceeded the memory budget", "",
     "Delete keys, or restart with a larger `--memory-budget`."},
    {"clock-skew", "clock-skew", kWarning, "a clock that is over 500 ms off", "",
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
                    std::vector<Problem>& problems)
      : facts_(facts), availability_(availability), problems_(problems) {}

  void run() {
    add_down();
    add_unusable();
    add_links();
    add_unexplained();
    add_alarms();
    add_catching_up();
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

  NodeIds in_contact(Contact contact) const {
    return members_where(
        facts_, [&](const NodeFacts& node) { return availability_.contact(node.id) == contact; });
  }

  // For nodes that count in no quorum. The partitions decide the effect and the severity.
  void add_failure(const char* kind, const NodeIds& nodes, std::string cause, std::string remedy) {
    if (nodes.empty()) {
      return;
    }
    const auto lost = lost_without(nodes);
    const auto weakened = affected([&](const PartitionState& state) {
      return state.keyspace != nullptr && state.is_under_replicated && misses_any(state, nodes);
    });
    auto effect = !lost.empty()       ? lost.describe("no quorum")
                  : !weakened.empty() ? weakened.describe("too few replicas")
                                      : "";
    problems_.push_back({kind, lost.empty() ? kWarning : kCritical, sentence(std::move(cause)),
                         std::move(effect), std::move(remedy), nodes,
                         (lost.empty() ? weakened : lost).keyspaces});
    named_.insert(named_.end(), nodes.begin(), nodes.end());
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

  void add_down() {
    const auto down = in_contact(Contact::kDown);
    if (down.empty()) {
      return;
    }
    const auto zones = zones_within(down);
    auto cause = nodes_with_verb(down, "is", "are") + " down or unreachable";
    if (!zones.empty()) {
      cause += ", and so is all of " + name_all("zone", zones);
    }
    const auto start = fmt::format("Start {}, or repair the network.", name_nodes(down));
    if (lost_without(down).has_ordered) {
      return add_failure("majority-lost", down, cause,
                         start + " Only if a majority is gone for good, run `kvorum recover`.");
    }
    add_failure(zones.empty() ? "node-down" : "zone-down", down, cause,
                fmt::format("{} If {} is gone for good, run `kvorum members remove {} --force`.",
                            start, down.size() == 1 ? "it" : "a node",
                            down.size() == 1 ? std::to_string(down.front().value()) : "ID"));
  }

  void add_unusable() {
    // A node with an empty directory answers no probes until it has received the metadata.
    const auto empty = members_where(facts_, [this](const NodeFacts& node) {
      return node.is_voteless && availability_.contact(node.id) == Contact::kUnresponsive;
    });
    auto frozen = in_contact(Contact::kUnresponsive);
    std::erase_if(frozen, [&empty](NodeId node) { return has_node(empty, node); });
    add_failure(
        "node-unresponsive", frozen,
        nodes_with_verb(frozen, "is connected, but does", "are connected, but do") + " not answer",
        "Look for a paused or overloaded process and for packet loss, or restart the process.");
    const auto stalled =
        others_where([](const NodeFacts& node) { return has_alarm(node, "disk-stalled"); });
    add_failure("disk-stalled", stalled,
                nodes_with_verb(stalled, "has", "have") + " a stalled disk",
                "Repair or replace the volume, and stop no other node until then.");
    auto voteless = others_where(
        [](const NodeFacts& node) { return lacks_vote(node) && node.membership != "joining"; });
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

  void add_links() {
    const auto running = members_where(facts_, [&](const NodeFacts& node) {
      return availability_.is_running(node.id) && node.membership != "joining";
    });
    std::vector<std::string> clauses;
    std::set<NodeId> ends;
    for (const auto from : running) {
      auto others = running;
      std::erase_if(others,
                    [&](NodeId to) { return to <= from || availability_.are_linked(from, to); });
      if (!others.empty()) {
        clauses.push_back(
            fmt::format("node {} has no link to {}", from.value(), name_nodes(others)));
        ends.insert(from);
        ends.insert(others.begin(), others.end());
      }
    }
    if (clauses.size() > kMaxNamedLinks) {
      clauses.resize(kMaxNamedLinks);
      clauses.emplace_back("more links are down");
    }
    if (!clauses.empty()) {
      problems_.push_back(
          {"link-down", kWarning, sentence(fmt::to_string(fmt::join(clauses, "; "))), "",
           "Check the network and the firewall. The logs of both ends give the reason.",
           NodeIds(ends.begin(), ends.end())});
    }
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
      if (!nodes.empty()) {
        problems_.push_back(
            {text.kind, text.severity,
             sentence(fmt::format("{} {}", nodes_with_verb(nodes, "has", "have"), text.predicate)),
             text.effect, text.remedy, nodes});
      }
    }
  }

  void add_catching_up() {
    const auto behind = others_where(is_catching_up);
    if (behind.empty()) {
      return;
    }
    Problem problem{"catching-up",
                    kWarning,
                    sentence(nodes_with_verb(behind, "is", "are") + " catching up"),
                    "",
                    "Wait before you stop another node.",
                    behind};
    const auto catch_ups = list_catch_ups(facts_);
    auto stalled = behind;
    std::erase_if(stalled, [&](NodeId node) {
      return std::ranges::count(catch_ups, node, &CatchUpProgress::node) == 0 ||
             std::ranges::any_of(catch_ups, [node](const CatchUpProgress& one) {
               return one.node == node && one.bytes_per_sec > 0;
             });
    });
    if (!stalled.empty()) {
      problem.effect = fmt::format("The transfer to {} has stalled.", name_nodes(stalled));
      problem.remedy = fmt::format("Check the links, disk and log of {}, and stop no other node.",
                                   name_nodes(stalled));
    }
    problems_.push_back(std::move(problem));
  }

  const HealthFacts& facts_;
  const Availability& availability_;
  std::vector<Problem>& problems_;
  NodeIds named_;  // by add_failure()
};

}  // namespace

void add_node_problems(const HealthFacts& facts, const Availability& availability,
                       std::vector<Problem>& problems) {
  NodeProblemFinder(facts, availability, problems).run();
}

}  // namespace kvorum::status
