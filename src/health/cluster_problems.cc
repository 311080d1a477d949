#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/words.h"
#include "health/catch_ups.h"
#include "health/phrases.h"
#include "health/problems.h"
#include "model/cluster/members.h"
#include "text/counts.h"

namespace kvorum::status {
namespace {

constexpr std::size_t kMaxHealingNotes = 3;
constexpr std::size_t kMaxDescribedQueues = 3;
constexpr const char* kEnableHealing =
    "To turn healing on, run `CONFIG SET replace-replicas-after 10m`.";

// No remedy advises to start a node that is known to run.
struct Presence {
  const Availability& availability;
  const LinkDiagnosis& diagnosis;

  bool runs(NodeId node) const {
    return availability.is_running(node) || has_node(diagnosis.cut_off(), node);
  }
};

void add_full_databases(const HealthFacts& facts, bool own, std::vector<Problem>& problems) {
  std::vector<std::string> names;
  for (const auto& keyspace : facts.keyspaces) {
    if (keyspace.is_full && keyspace.has_own_limit == own) {
      names.push_back(keyspace.name);
    }
  }
  if (names.empty()) {
    return;
  }
  const bool is_one = names.size() == 1;
  const auto command =
      own ? fmt::format("KV.KEYSPACE ALTER {} maxmemory=SIZE", is_one ? names.front() : "NAME")
          : "CONFIG SET maxmemory SIZE";
  problems.push_back(
      {"database-full",
       kCritical,
       sentence(fmt::format("{} {} at {} maxmemory limit, with nothing to evict",
                            name_all("keyspace", names), is_one ? "is" : "are",
                            !own     ? "the shared"
                            : is_one ? "its own"
                                     : "their own")),
       "Writes that add data are refused with -OOM.",
       fmt::format("Delete keys, change the eviction policy, or raise the limit with `{}`.",
                   command),
       {},
       names});
}

void add_key_limit(const HealthFacts& facts, const Presence& presence,
                   std::vector<Problem>& problems) {
  Problem problem{"key-limit", kCritical, "", "",
                  "Delete keys, or restart with a larger `--memory-budget`."};
  for (const auto& node : facts.nodes) {
    if (!node.refuses_keys) {
      continue;
    }
    problem.nodes.push_back(node.id);
    if (const auto& name = node.largest_keyspace;
        !name.empty() && std::ranges::count(problem.keyspaces, name) == 0) {
      problem.keyspaces.push_back(name);
    }
    if (node.awaited && presence.runs(node.awaited)) {
      problem.remedy = fmt::format("Repair the links of node {}, for which expired keys are kept.",
                                   node.awaited.value());
    } else if (node.awaited) {
      problem.remedy = fmt::format(
          "Start node {0}, for which expired keys are kept, or run `kvorum members remove {0} "
          "--force`.",
          node.awaited.value());
    }
  }
  if (!problem.nodes.empty()) {
    problem.cause =
        sentence(nodes_with_verb(problem.nodes, "has", "have") + " no memory for more keys");
    problem.effect = fmt::format(
        "New keys{} are refused with -OOM.",
        problem.keyspaces.empty() ? "" : " of " + name_all("keyspace", problem.keyspaces));
    problems.push_back(std::move(problem));
  }
}

// As the observing node sees it, or else as a node at the limit reports it.
ByteView refused_writes(const HealthFacts& facts, const KeyspaceFacts& keyspace,
                        const Problem& limit) {
  if (!keyspace.refused_writes.empty()) {
    return keyspace.refused_writes;
  }
  for (const auto& node : facts.nodes) {
    for (ByteView writes : node.vitals.refusals) {
      if (take_until(writes, ' ') == keyspace.name && has_node(limit.nodes, node.id)) {
        return writes;
      }
    }
  }
  return {};
}

// A keyspace with job queues refuses fewer writes than the limit's problem says.
void describe_refusals(const HealthFacts& facts, bool are_workers_paused, Problem& limit) {
  std::size_t described = 0;
  for (const auto& keyspace : facts.keyspaces) {
    const auto writes = refused_writes(facts, keyspace, limit);
    if (!writes.empty() && described < kMaxDescribedQueues &&
        (limit.keyspaces.empty() || std::ranges::contains(limit.keyspaces, keyspace.name))) {
      append_sentence(limit.effect,
                      fmt::format("In keyspace '{}', that applies to {}.", keyspace.name, writes));
      ++described;
    }
  }
  append_sentence(limit.effect,
                  described > 0 && !are_workers_paused ? "Workers still get jobs." : "");
}

// Follows the problems of the limits, which name their own remedies.
void add_paused_workers(const HealthFacts& facts, std::vector<Problem>& problems) {
  const auto nodes = members_where(
      facts, [](const NodeFacts& node) { return has_alarm(node, Condition::kWorkersPaused); });
  for (auto& problem : problems) {
    if (problem.kind == "disk-full" || problem.kind == "database-full" ||
        problem.kind == "key-limit") {
      describe_refusals(facts, !nodes.empty(), problem);
    }
  }
  if (nodes.empty()) {
    return;
  }
  std::vector<ByteView> limits;
  if (std::ranges::any_of(facts.nodes, [&nodes](const NodeFacts& node) {
        return has_node(nodes, node.id) && has_alarm(node, Condition::kDiskFull);
      })) {
    limits.emplace_back("the disk");
  }
  if (std::ranges::any_of(facts.nodes, &NodeFacts::refuses_keys)) {
    limits.emplace_back("the memory for keys");
  }
  if (limits.empty() || std::ranges::any_of(facts.keyspaces, &KeyspaceFacts::is_full)) {
    limits.emplace_back("maxmemory");
  }
  problems.push_back(
      {"workers-paused", kCritical,
       sentence(fmt::format("workers are paused at {}, because {} has no room for a job's outcome",
                            name_nodes(nodes), fmt::join(limits, " or "))),
       "Blocking pops wait, scripts that take a job fail, and the jobs stay queued.",
       "Delete keys, such as finished jobs and their results, or add room there. The workers "
       "continue by themselves when less than 50% of their reserve is in use.",
       nodes});
}

const char* obstacle_remedy(MoveObstacle::Kind kind) {
  switch (kind) {
    case MoveObstacle::Kind::kDisk:
      return "Free disk space on that node, or enlarge its volume.";
    case MoveObstacle::Kind::kMemory:
      return "Delete keys, or restart that node with a larger `--memory-budget`.";
    case MoveObstacle::Kind::kNoLeader:
      return "Start or repair the nodes that hold the partition.";
    default:
      return "Check that node and its links.";
  }
}

// Empty if the move can continue.
std::optional<Problem> stuck_move(const MoveFacts& move, const HealthFacts& facts,
                                  const Presence& presence) {
  const auto& availability = presence.availability;
  const auto failed = members_where(facts, [&](const NodeFacts& node) {
    return has_node(move.waiting_for, node.id) &&
           (!availability.is_running(node.id) || has_alarm(node, Condition::kDiskStalled) ||
            has_alarm(node, Condition::kDiskFull));
  });
  if (!failed.empty()) {
    return Problem{
        "move-stuck",
        kWarning,
        sentence("a move of replicas is stuck: it waits for " + name_nodes(failed)),
        "",
        awaited_nodes_remedy(failed, [&presence](NodeId node) { return presence.runs(node); }),
        failed};
  }
  // The first report of a node or of a partition's leader arrives within a second.
  const bool awaits_leader_report =
      move.obstacle.kind == MoveObstacle::Kind::kNoLeader &&
      std::ranges::all_of(availability.partitions(), &PartitionState::is_available);
  if (!move.obstacle.exists() || move.obstacle.kind == MoveObstacle::Kind::kNoReport ||
      awaits_leader_report) {
    return std::nullopt;
  }
  return Problem{"move-stuck",
                 kWarning,
                 sentence("a move of replicas is stuck: " + move.obstacle.text),
                 "",
                 obstacle_remedy(move.obstacle.kind),
                 move.waiting_for};
}

// A transfer may only be waiting for another one, so a stalled one is no warning.
Problem moving_notice(const HealthFacts& facts, const std::vector<std::string>& keyspaces,
                      std::string progress) {
  auto transfers = list_catch_ups(facts);
  std::erase_if(transfers, [](const CatchUpProgress& one) { return one.kind != "move"; });
  auto receivers = members_where(facts, [&transfers](const NodeFacts& node) {
    return stalled_catch_up_remedy(transfers, {node.id}).has_value();
  });
  append_sentence(progress, describe_catch_ups(transfers, receivers));
  return {"moving",
          kNotice,
          fmt::format("Replicas of {} are moving.", name_all("keyspace", keyspaces)),
          std::move(progress),
          stalled_catch_up_remedy(transfers, std::move(receivers))
              .value_or("Wait for them with `kvorum members wait`."),
          {},
          keyspaces};
}

void add_moves(const HealthFacts& facts, const Presence& presence, std::vector<Problem>& problems) {
  std::map<std::string, Problem> stuck;  // by cause
  std::vector<std::string> moving;
  std::uint64_t done = 0;
  std::uint64_t total = 0;
  for (const auto& move : facts.moves) {
    if (const auto problem = stuck_move(move, facts, presence)) {
      stuck.try_emplace(problem->cause, *problem).first->second.keyspaces.push_back(move.keyspace);
    } else {
      moving.push_back(move.keyspace);
      done += move.done;
      total += move.total;
    }
  }
  const bool is_removal =
      std::ranges::count(facts.nodes, MemberState::kLeaving, &NodeFacts::membership) > 0;
  for (auto& [cause, problem] : stuck) {
    problem.effect =
        sentence(name_all("keyspace", problem.keyspaces) + " cannot finish rebalancing");
    problem.remedy += is_removal ? " To keep the leaving node, run `kvorum members cancel`." : "";
    problems.push_back(std::move(problem));
  }
  if (!moving.empty()) {
    problems.push_back(moving_notice(
        facts, moving, total == 0 ? "" : fmt::format("{} of {} are in place.", done, total)));
  }
}

void add_healing(const HealthFacts& facts, std::vector<Problem>& problems) {
  if (facts.is_healing_off && facts.nodes.size() > 1) {
    problems.push_back({"healing-off", kNotice, "Healing is off: replace-replicas-after is 0.",
                        "Spare nodes will not take over the replicas and votes of a failed node.",
                        kEnableHealing});
  }
  const auto& notes = facts.healing;
  if (notes.empty()) {
    return;
  }
  std::string effect;
  for (std::size_t i = 0; i < std::min(notes.size(), kMaxHealingNotes); ++i) {
    effect.append(i == 0 ? "" : " ").append(sentence(notes[i]));
  }
  if (notes.size() > kMaxHealingNotes) {
    effect += fmt::format(" `kvorum members` lists {}.",
                          counted(notes.size() - kMaxHealingNotes, "more note"));
  }
  problems.push_back({"healing", kNotice, "Healing has noticed an absent node.", effect,
                      facts.is_healing_off
                          ? kEnableHealing
                          : "Bring back any node that is still absent. `kvorum members` shows what "
                            "healing is doing or waiting for."});
}

void add_mixed_versions(const HealthFacts& facts, std::vector<Problem>& problems) {
  std::map<std::string, NodeIds> by_version;
  for (const auto& node : facts.nodes) {
    if (node.summary.reads != Condition::kUnknown && node.vitals.version) {
      by_version[*node.vitals.version].push_back(node.id);
    }
  }
  if (by_version.size() < 2) {
    return;
  }
  std::string effect;
  for (const auto& [version, nodes] : by_version) {
    effect += fmt::format("{}{} {}", effect.empty() ? "" : "; ",
                          nodes_with_verb(nodes, "runs", "run"), version);
  }
  problems.push_back({"mixed-versions", kNotice, "The nodes run different versions.",
                      sentence(effect), "Finish the upgrade, or roll it back."});
}

}  // namespace

std::string awaited_nodes_remedy(const NodeIds& nodes, const NodePredicate& runs) {
  auto absent = nodes;
  std::erase_if(absent, runs);
  return absent.empty() ? fmt::format("Solve the other problems of {}.", name_nodes(nodes))
                        : fmt::format("{} {}.", kStartAwaitedNodes, name_nodes(absent));
}

void add_cluster_problems(const HealthFacts& facts, const Availability& availability,
                          const LinkDiagnosis& diagnosis, std::vector<Problem>& problems) {
  const Presence presence{availability, diagnosis};
  add_full_databases(facts, false, problems);
  add_full_databases(facts, true, problems);
  add_key_limit(facts, presence, problems);
  add_paused_workers(facts, problems);
  add_moves(facts, presence, problems);
  for (const auto& split : facts.splits) {
    problems.push_back(split_notice(split));
  }
  add_healing(facts, problems);
  add_mixed_versions(facts, problems);
  for (const auto& note : facts.notes) {
    problems.push_back({"note", kWarning, sentence(note)});
  }
}

}  // namespace kvorum::status
