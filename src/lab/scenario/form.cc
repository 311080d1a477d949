#include "lab/scenario/form.h"

#include <algorithm>
#include <utility>

#include "lab/runner/play.h"
#include "model/levels/level_table.h"
#include "model/main_words.h"

namespace kvorum::lab {
namespace {

constexpr Duration kElectionTimeout = 300ms;
constexpr Duration kHeartbeat = 50ms;
// Elections must not be called for by the delays that the scenario puts on its links.
constexpr std::int64_t kElectionPerDelay = 4;
constexpr std::int64_t kHeartbeatsPerElection = 6;
// Shorter than a server's own: who cuts nodes off wants to see what becomes of it.
constexpr Duration kRequestTimeout = 2s;
constexpr std::int64_t kRequestPerDelay = 20;

bool needs_order(const std::optional<Level>& level) {
  return level && is_ordered(default_level_for(*level));
}

bool needs_order(const Step& step, const Scenario& scenario) {
  if (const auto* operation = std::get_if<Operation>(&step)) {
    const auto op = operation->op;
    return op == HistoryOp::kAppend || (op == HistoryOp::kCas && scenario.conditions != "local") ||
           (op == HistoryOp::kIncr && !scenario.merges()) || needs_order(operation->level);
  }
  const auto* action = std::get_if<FaultAction>(&step);
  return action != nullptr && action->verb != FaultVerb::kLinks && !action->node;  // the leader's
}

// Whether only an ordered keyspace serves all of it.
bool needs_order(const Scenario& scenario) {
  const auto& clients = scenario.clients;
  const auto& faults = scenario.faults;
  return (scenario.load && needs_order(scenario.load->level)) ||
         std::any_of(clients.begin(), clients.end(),
                     [&](const ScenarioClient& client) {
                       return needs_order(client.level) ||
                              std::any_of(
                                  client.steps.begin(), client.steps.end(),
                                  [&](const Step& step) { return needs_order(step, scenario); });
                     }) ||
         std::any_of(faults.begin(), faults.end(),
                     [&](const auto& fault) { return needs_order(Step(fault.action), scenario); });
}

// An ordered keyspace serves `causal` as sequential.
MainWords main_words(const Scenario& scenario) {
  MainWords words;
  const bool by_order = scenario.level.kind == LevelKind::kCausal && needs_order(scenario);
  words.level = by_order ? "sequential" : to_string(default_level_for(scenario.level));
  words.partitions = scenario.partitions;
  words.n = scenario.n;
  words.w = scenario.w;
  words.r = scenario.r;
  words.conflict = scenario.conflict;
  words.conditions = scenario.conditions;
  words.durability = scenario.durability;
  return words;
}

}  // namespace

Level default_level_for(const Level& level) {
  if (level.kind == LevelKind::kBounded) {
    return {.kind = LevelKind::kLinearizable};
  }
  if (level.kind == LevelKind::kSession) {
    return {.kind = LevelKind::kEventual};
  }
  auto strict = level;
  strict.sloppy = false;
  return strict;
}

Result<Formation> form(const Scenario& scenario) {
  const auto words = main_words(scenario);
  auto main = describe_main(words, scenario.nodes);
  if (!main) {
    return std::unexpected(std::move(main.error()));
  }
  Duration most{};
  for (const auto& link : scenario.delays) {
    most = std::max(most, link.delay.most);
  }
  Formation formation;
  formation.main = std::move(*main);
  formation.level = *words.level;
  formation.election_timeout = std::max(kElectionTimeout, kElectionPerDelay * most);
  formation.heartbeat = std::max(kHeartbeat, formation.election_timeout / kHeartbeatsPerElection);
  formation.request_timeout = kRequestTimeout + kRequestPerDelay * most;
  return formation;
}

}  // namespace kvorum::lab
