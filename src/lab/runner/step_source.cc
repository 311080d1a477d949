#include "lab/runner/step_source.h"

#include "lab/applications/application.h"
#include "lab/runner/requests.h"
#include "lab/scenario/form.h"

namespace kvorum::lab {

StepSource::StepSource(const Scenario& scenario, const ScenarioClient& client, std::uint64_t seed)
    : script_(client.steps) {
  if (client.application_index) {
    // The client's sleeps use the generator itself.
    const Prng prng(chance_of(client, seed).next());
    std::optional<Conflict> conflict;
    if (const auto formation = form(scenario); formation && formation->main.leaderless()) {
      conflict = formation->main.conflict;
    }
    application_ = application_of(scenario)->make_client({*scenario.load, scenario.nodes,
                                                          client.number, *client.application_index,
                                                          client.node, prng, conflict});
  }
}

std::optional<Step> StepSource::next(const HistoryRecord& last) {
  if (application_) {
    return application_->next(last);
  }
  if (script_.empty()) {
    return std::nullopt;
  }
  const auto& step = script_.front();
  script_ = script_.subspan(1);
  return step;
}

}  // namespace kvorum::lab
