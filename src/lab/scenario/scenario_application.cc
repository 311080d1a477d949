// Reads the application of a scenario's workload.
#include <algorithm>
#include <variant>

#include "lab/applications/application.h"
#include "lab/scenario/scenario_parts.h"
#include "lab/scenario/scenario_words.h"

namespace kvorum::lab {
namespace {

void choose_application_keys(const Object& workload, RandomLoad& load) {
  const auto& application = *load.application;
  const auto one_each = std::max(load.clients, application.min_keys);
  if (load.keys.empty()) {
    const auto count = application.key_use == KeyUse::kShared ? application.min_keys : one_each;
    for (std::size_t i = 1; i <= count; ++i) {
      load.keys.push_back(fmt::format("{}{}", application.name, i));
    }
  } else if (application.key_use == KeyUse::kOwned && load.keys.size() < one_each) {
    workload.problem().add(workload.path_of("keys"),
                           "the application '{}' needs at least {} keys: each client owns one",
                           application.name, one_each);
  }
}

// The check of the invariant assumes that nothing else uses the application's keys.
void reserve_application_keys(Problem& problem, Scenario& scenario) {
  const auto& load = *scenario.load;
  std::map<std::string, std::string> initial;
  if (load.application->add_initial != nullptr) {
    for (const auto& key : load.keys) {
      load.application->add_initial(key, initial);
    }
  }
  const auto check_unused = [&](const std::string& path, const std::string& key) {
    if (initial.contains(key) || std::ranges::find(load.keys, key) != load.keys.end()) {
      problem.add(path, "the key {} belongs to the workload's application", in_quotes(key));
    }
  };
  for (const auto& [key, value] : scenario.initial) {
    check_unused("initial", key);
  }
  for (std::size_t i = 0; i < scenario.clients.size(); ++i) {
    const auto& steps = scenario.clients[i].steps;
    for (std::size_t j = 0; j < steps.size(); ++j) {
      if (const auto* operation = std::get_if<Operation>(&steps[j])) {
        check_unused(fmt::format("clients[{}].requests[{}].key", i, j), operation->key);
      }
    }
  }
  scenario.initial.merge(initial);
}

}  // namespace

void read_application(const Object& workload, Scenario& scenario) {
  auto& load = *scenario.load;
  auto& problem = workload.problem();
  std::string name;
  workload.text("application", name);
  load.application = find_application(name);
  if (load.application == nullptr) {
    return problem.add_unknown(workload.path_of("application"), name, "application",
                               words_of("application"));
  }
  for (const auto* field : {"read_percent", "delete_percent"}) {
    if (workload.find(field) != nullptr) {
      problem.add(workload.path_of(field), "is for random requests, not for an application");
    }
  }
  if (load.operations > load.application->max_rounds) {
    problem.add(workload.path_of("operations"), "must be at most {} for the application '{}'",
                load.application->max_rounds, name);
  }
  choose_application_keys(workload, load);
  reserve_application_keys(problem, scenario);
}

}  // namespace kvorum::lab
