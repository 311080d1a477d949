#include "lab/scenario/at_level.h"

#include <algorithm>
#include <variant>

#include "check/judge.h"
#include "lab/applications/application.h"
#include "lab/scenario/form.h"
#include "model/levels/level_table.h"

namespace kvorum::lab {
namespace {

void name_leader(FaultAction& action) {
  if (action.verb != FaultVerb::kLinks && !action.node) {
    action.node = NodeId(1);
  }
}

bool has_other_levels(const Scenario& scenario) {
  const auto differs = [&](const std::optional<Level>& level) {
    return level && *level != scenario.level;
  };
  const auto uses_other = [&](const ScenarioClient& client) {
    return std::ranges::any_of(client.steps, [&](const Step& step) {
      const auto* operation = std::get_if<Operation>(&step);
      return operation != nullptr && differs(operation->level ? operation->level : client.level);
    });
  };
  return (scenario.load && differs(scenario.load->level)) ||
         std::ranges::any_of(scenario.clients, uses_other);
}

}  // namespace

Scenario at_level(Scenario scenario, const Level& level) {
  const bool ordered = is_ordered(default_level_for(level));
  scenario.level = level;
  auto& never = scenario.expect.never;
  scenario.forbidden.insert(scenario.forbidden.end(), never.begin(), never.end());
  scenario.expect = {};
  scenario.until_quiet = true;
  scenario.w = scenario.r = std::nullopt;
  if (ordered) {
    scenario.n = std::nullopt;
    scenario.conflict = scenario.conditions = scenario.durability = std::nullopt;
  }
  for (auto& client : scenario.clients) {
    client.level.reset();
    for (auto& step : client.steps) {
      if (auto* operation = std::get_if<Operation>(&step)) {
        operation->level.reset();
      } else if (auto* action = std::get_if<FaultAction>(&step); action != nullptr && !ordered) {
        name_leader(*action);
      }
    }
  }
  if (scenario.load) {
    scenario.load->level.reset();
  }
  for (auto& fault : scenario.faults) {
    if (!ordered) {
      name_leader(fault.action);
    }
  }
  scenario.expect.model = promised_model(scenario);
  return scenario;
}

check::Model promised_model(const Scenario& scenario) {
  if (scenario.merges()) {
    // The other models assume one order of a key's writes.
    const auto* application = scenario.clients.empty() ? application_of(scenario) : nullptr;
    return {application != nullptr ? application->merge_model : check::ModelKind::kConvergence, 0};
  }
  const auto& level = scenario.level;
  const bool may_intersect = (level.kind == LevelKind::kQuorum || level.kind == LevelKind::kAll) &&
                             !level.sloppy && (level.w != 1 || level.r != 1);
  if (scenario.conflict == "siblings") {
    if (level.kind == LevelKind::kCausal) {
      // Unlike ccv, this accepts a value that survives a concurrent delete.
      return {check::ModelKind::kLevels, 0};
    }
    // No other model can check siblings.
    return {may_intersect ? check::ModelKind::kQuorum : check::ModelKind::kConvergence, 0};
  }
  const bool has_larger_counts =
      counts_replicas(level) && (scenario.w.value_or(1) > 1 || scenario.r.value_or(1) > 1);
  return level.kind == LevelKind::kSession || may_intersect || has_larger_counts ||
                 has_other_levels(scenario)
             ? check::Model{check::ModelKind::kLevels, 0}
             : check::models_of(level).front();
}

}  // namespace kvorum::lab
