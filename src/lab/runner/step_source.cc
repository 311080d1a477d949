#include "lab/runner/step_source.h"

#include <utility>
#include <variant>

#include "lab/applications/application.h"
#include "lab/runner/requests.h"
#include "lab/scenario/form.h"

namespace kvorum::lab {

StepSource::StepSource(const Scenario& scenario, const ScenarioClient& client, std::uint64_t seed)
    : script_(client.steps),
      pool_nodes_(scenario.pool.value_or(false) ? scenario.nodes : 0),
      node_(client.node) {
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
  if (waiting_) {
    return std::exchange(waiting_, std::nullopt);
  }
  auto step = next_own(last);
  if (pool_nodes_ == 0 || !step) {
    return step;
  }
  if (const auto* move = std::get_if<Move>(&*step)) {
    node_ = move->node;
    is_connection_used_ = false;
  } else if (std::holds_alternative<Operation>(*step) && std::exchange(is_connection_used_, true)) {
    waiting_ = std::move(step);
    node_ = NodeId(node_.value() % pool_nodes_ + 1);
    return Move{node_};
  }
  return step;
}

std::optional<Step> StepSource::next_own(const HistoryRecord& last) {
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
