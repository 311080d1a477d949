#include "sim/drills/disaster.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "model/cluster/meta.h"
#include "sim/drills/corruption.h"
#include "sim/engine/chance.h"
#include "sim/invariants/probe.h"

namespace kvorum::sim {
namespace {

constexpr Duration kToolTimeout = 30s;
constexpr Duration kSurveyPause = 100ms;
constexpr Duration kLeaseTimeout = 250ms;  // as in `kvorum recover`

bool has_majority(const std::vector<node::Survey>& surveys, const node::RecoveryPlan& plan) {
  const auto voters = node::newest_table(surveys).members.voters();
  const auto survives = [&plan](NodeId node) { return has_node(plan.survivors, node); };
  return plan.heirs.empty() && !node::has_interrupted_recovery(surveys) &&
         2 * std::ranges::count_if(voters, survives) > std::ssize(voters);
}

bool has_all_leaders(const node::Survey& survey) {
  return std::ranges::all_of(survey.groups, [](const auto& one) { return one.second.has_leader; });
}

}  // namespace

Disaster::Disaster(World& world)
    : caller_(world.caller()),
      cluster_(world.cluster()),
      nemesis_(world.nemesis()),
      operator_(world.load<Operator>()),
      random_(chance_of(cluster_.options().seed, "disaster")),
      loss_(world.loss()) {}

bool Disaster::choose_survivor() {
  survivor_ = caller_.any_node(random_);
  if (const auto alarmed = cluster_.watch().first_alarm();
      alarmed && cluster_.servers().at(alarmed)->in_service() && random_.chance(3, 4)) {
    survivor_ = alarmed;
  }
  const auto& list = cluster_.members();
  const auto* member = list.find(survivor_);
  return member != nullptr && member->voter && member->state == MemberState::kActive &&
         list.voters().size() > 1 && !operator_.removes(survivor_) && nemesis_.is_formed() &&
         nemesis_.is_whole(*cluster_.servers().at(survivor_));
}

std::vector<NodeId> Disaster::survivors() { return cluster_.nodes_in_service(); }

std::vector<NodeId> Disaster::choose_victims() {
  const auto voters = cluster_.members().voters();
  auto spared_voters = voters.size() / 2 - 1;
  auto others = survivors();
  std::erase(others, survivor_);
  std::vector<NodeId> victims;
  while (!others.empty()) {
    const auto node = others[random_.below(others.size())];
    std::erase(others, node);
    const bool votes = has_node(voters, node);
    if (cluster_.servers().at(node)->damaged() || (votes && spared_voters == 0) ||
        random_.chance(1, 4)) {
      victims.push_back(node);
    } else if (votes) {
      --spared_voters;
    }
  }
  return victims;
}

// The survivors lose contact with some victims first, so that their logs end at different times.
void Disaster::strike() {
  nemesis_.pause();
  operator_.pause();
  const auto victims = choose_victims();
  const auto any_victim = [&] { return Target{victims[random_.below(victims.size())]}; };
  const auto ignore = [](const wire::Reply&) {};
  for (const auto victim : victims) {
    const bool leads_metadata = cluster_.leader(kMetaPartition) == victim;
    if (random_.chance(leads_metadata ? 2 : 1, 3)) {
      for (const auto node : survivors()) {
        has_node(victims, node) ? void() : cluster_.network().cut(victim, node);
      }
    }
  }
  const auto& options = cluster_.options();
  const std::chrono::microseconds hop(options.delay_min_us + options.delay_mean_us +
                                      options.disk_min_us + options.disk_mean_us);
  if (!victims.empty()) {
    caller_.call(any_victim(), {"SCRIPT", "LOAD", "return 'last'"}, ignore);
    caller_.run_for(draw_exponential(random_, 20 * hop));
    caller_.call(any_victim(), {"KV.KEYSPACE", "CREATE", "last", "ordered"}, ignore);
    caller_.run_for(draw_exponential(random_, 2 * hop));
  }
  for (const auto victim : victims) {
    cluster_.destroy(victim);
  }
  loss_.at = cluster_.now();
  for (const auto& [id, server] : cluster_.servers()) {
    loss_.disks[id] = server->in_service() ? server->wiped_at() : Instant::max();
  }
  nemesis_.heal();
}

Disaster::Surveys Disaster::run_step(Caller::Args args) {
  args.insert(args.begin(), "KV.RECOVER");
  const auto reply = caller_.await({survivor_}, args);
  last_error_ = reply.is_error() ? reply.text : "no error";
  Surveys surveys;
  for (const auto& element : reply.elements) {
    auto survey = node::Survey::decode(element.text);
    CHECK(survey.has_value(), "a survey cannot be decoded");
    surveys.push_back(std::move(*survey));
  }
  return surveys;
}

// Waits until the survivors run, and are in contact with exactly each other.
Disaster::Surveys Disaster::settled_survey() {
  Surveys surveys;
  const auto is_settled = [&](const node::Survey& survey) {
    auto linked = survey.links;
    linked.push_back(survey.node);
    std::ranges::sort(linked);
    const auto& server = *cluster_.servers().at(survey.node);
    return linked == survivors() && !server.stopping() && server.store().healthy();
  };
  const bool settled = caller_.run_until(kToolTimeout, [&] {
    caller_.run_for(kSurveyPause);
    surveys = run_step({"SURVEY"});
    return surveys.size() == survivors().size() && std::ranges::all_of(surveys, is_settled);
  });
  if (!settled) {
    give_up("finds no survivors that are all in contact");
    surveys.clear();
  }
  return surveys;
}

void Disaster::give_up(const char* step) {
  cluster_.fail(
      Failure::kLiveness, "not converged",
      fmt::format("the recovery through node {} {} ({})", survivor_.value(), step, last_error_));
}

// A write that began on a slow disk can outlast the fault and the request's timeout.
Disaster::Surveys Disaster::prepare(const std::string& id, const std::vector<NodeId>& nodes) {
  Surveys surveys;
  caller_.run_until(kToolTimeout, [&] {
    surveys = run_step({"PREPARE", id, join_nodes(nodes)});
    return !last_error_.ends_with("silent") || cluster_.options().disk_slow_ms == 0;
  });
  return surveys;
}

// The tool is stopped between its steps, and perhaps a survivor restarts.
void Disaster::interrupt(const node::RecoveryPlan& plan) {
  ++counts_["recoveries interrupted"];
  prepare(fmt::format("{:016x}", random_.next() | 1), plan.survivors);
  if (random_.chance(1, 2)) {
    const auto node = caller_.any_node(random_);
    cluster_.kill(node);
    cluster_.start(node);
  }
}

void Disaster::record_loss(const KeyspaceTable& table) {
  loss_.of_table = loss_.of_table || table.version < cluster_.table().version;
  const auto lost = cluster_.on_recovery(table);
  ++counts_[lost.empty() ? "recoveries without loss" : "recoveries with loss"];
  loss_.recovered_at = cluster_.now();
  for (const auto& [id, since] : lost) {
    if (cluster_.placement(id) != nullptr) {
      loss_.placed_since[id] = since;
    } else {
      loss_.since = std::min(loss_.since, since);
    }
  }
}

// The operator adds --salvage if the tool refuses, and sometimes at once.
node::ReplicaChoice Disaster::choose_replicas(const Surveys& frozen) {
  auto choice = node::ReplicaChoice::of(frozen, false);
  if (choice.is_blocked() || (!choice.partitions.empty() && random_.chance(1, 2))) {
    choice = node::ReplicaChoice::of(frozen, true);
  }
  for (const auto& [id, decision] : choice.partitions) {
    for (const auto node : decision.discarded) {
      ++counts_["replicas given up"];
      cluster_.allow_deletion(node, id);
    }
    if (decision.source && decision.defect != node::ReplicaChoice::Defect::kNone) {
      ++counts_["replicas salvaged"];
    }
  }
  return choice;
}

Disaster::Surveys Disaster::apply_choice(const std::string& id, const node::ReplicaChoice& choice) {
  const bool is_prepared =
      !run_step({"CHOOSE", id, choice.encode()}).empty() && caller_.run_until(kToolTimeout, [&] {
        caller_.run_for(kSurveyPause);
        const auto surveys = run_step({"SURVEY"});
        return !surveys.empty() && choice.is_prepared(surveys);
      });
  return is_prepared ? prepare(id, choice.survivors) : Surveys();
}

// A corrupt replica that no check has found yet passes for sound.
void Disaster::note_repairs(const Surveys& frozen) {
  for (PartitionId id(1); id.value() <= ordered_partitions(cluster_.options()); id = id.next()) {
    bool is_found = false;
    bool is_hidden = false;
    bool has_sound = false;
    for (const auto& survey : frozen) {
      const auto group = survey.groups.find(id);
      if (group != survey.groups.end() && group->second.health >= node::ReplicaHealth::kDamaged) {
        is_found = true;
      } else if (holds_corrupted_value(*cluster_.servers().at(survey.node), id)) {
        is_hidden = true;
      } else if (group != survey.groups.end() && group->second.votes && group->second.last_index) {
        has_sound = true;
      }
    }
    if (is_found && has_sound && !is_hidden) {
      ++counts_["recoveries with a repair"];
      repairable_.push_back(id);
    }
  }
}

void Disaster::check_repairs() {
  for (const auto id : repairable_) {
    for (const auto& [node, server] : cluster_.servers()) {
      if (holds_corrupted_value(*server, id)) {
        cluster_.fail(Failure::kSafety, "a recovery continues from sound data",
                      fmt::format("node {} has the corrupted value of partition {}", node.value(),
                                  id.value()));
      }
    }
  }
}

void Disaster::check_emptied(const node::RecoveryPlan& plan, const node::ReplicaChoice& choice) {
  counts_["partitions emptied"] += plan.emptied.size();
  for (const auto id : plan.emptied) {
    for (const auto node : plan.survivors) {
      const auto& server = *cluster_.servers().at(node);
      const auto* machine = server.running() ? server.node().machine(id) : nullptr;
      if (machine != nullptr && machine->applied()) {
        cluster_.fail(Failure::kSafety, "an emptied partition is empty",
                      fmt::format("node {} keeps data of partition {}", node.value(), id.value()));
      }
    }
  }
  for (const auto& lost : loss_.placed_since) {
    const auto id = lost.first;
    const auto is_complete = [&](NodeId node) {
      const auto& server = *cluster_.servers().at(node);
      const auto* group = server.running() ? server.node().group(id) : nullptr;
      return group != nullptr && group->last_index() && group->votes();
    };
    const bool is_salvaged = choice.partitions.contains(id) && choice.partitions.at(id).source;
    if (std::ranges::none_of(plan.survivors, is_complete) && !is_salvaged &&
        std::ranges::count(plan.emptied, id) == 0 && cluster_.table().successor_of(id) == nullptr) {
      cluster_.fail(Failure::kSafety, "a recovery names the partitions that it empties",
                    fmt::format("no survivor has a complete replica of partition {}", id.value()));
    }
  }
}

void Disaster::run_tool(const node::RecoveryPlan& plan) {
  const Formation formation(random_.next() | 1);
  const auto id = fmt::format("{:016x}", formation.value());
  auto frozen = prepare(id, plan.survivors);
  if (frozen.empty()) {
    return give_up("cannot prepare");
  }
  note_repairs(frozen);
  const auto choice = choose_replicas(frozen);
  if (!choice.partitions.empty()) {
    frozen = apply_choice(id, choice);
  }
  if (frozen.empty()) {
    return give_up("cannot delete the replicas that it gives up");
  }
  caller_.run_for(kLeaseTimeout);
  record_loss(node::newest_table(frozen));
  check_emptied(node::RecoveryPlan::of(frozen), choice);
  if (run_step({"COMMIT", id, node::RecoveryPlan::of(frozen).encode()}).empty()) {
    return give_up("cannot commit");
  }
  const auto has_id = [formation](const auto& one) {
    return one.table.members.recovery == formation;
  };
  bool runs_again = false;
  const bool is_over = caller_.run_until(kToolTimeout, [&] {
    caller_.run_for(kSurveyPause);
    const auto surveys = run_step({"SURVEY"});
    if (surveys.empty() || !std::ranges::all_of(surveys, has_id)) {
      return false;
    }
    runs_again = node::needs_another_run(frozen, surveys);
    return runs_again || std::ranges::all_of(surveys, has_all_leaders);
  });
  if (!is_over) {
    give_up("leaves a partition without a leader");
  } else if (const auto surveys = runs_again ? settled_survey() : Surveys(); !surveys.empty()) {
    ++counts_["recoveries repeated after a switch"];
    run_tool(node::RecoveryPlan::of(surveys));
  }
}

void Disaster::recover() {
  auto surveys = settled_survey();
  if (surveys.empty()) {
    return;
  }
  if (const auto plan = node::RecoveryPlan::of(surveys); has_majority(surveys, plan)) {
    operator_.remove_destroyed(plan.lost);  // the members were changing; the tool advises this
  } else {
    if (random_.chance(1, 4)) {
      interrupt(plan);
      surveys = settled_survey();
    }
    surveys.empty() ? void() : run_tool(node::RecoveryPlan::of(surveys));
  }
  probe_cluster(caller_, survivor_, "recovered");
  operator_.resume();
  nemesis_.resume();
}

}  // namespace kvorum::sim
