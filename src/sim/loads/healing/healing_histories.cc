#include "sim/loads/healing/healing_histories.h"

#include <fmt/format.h>

#include <array>
#include <vector>

#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

using ClusterShape = HealingHistory::Shape;

constexpr std::int64_t kMinHistoryHealMs = 5'000;  // so that an election takes less than a tick
constexpr std::uint64_t kMoveSteps = 12;           // no move has more
constexpr auto kClusterShapes =
    std::to_array<ClusterShape>({{4}, {6, 3}, {5}, {9, 3}, {7, 0, 2, 5}, {4, 3, 1}, {9}});
constexpr const char* kHistoryEnd = "reconnect, wait 7, healed-if-possible";

HealingHistory rule_history(std::uint64_t index, Prng& random) {
  const auto first = random.below(3);
  const std::vector<HealingHistory> all = {
      // The replacement dies as soon as it votes.
      {{5}, "kill 0, await-mark 0, await-vote, kill new, wait 8, runs"},
      // A mark outlasts a short return, and its end moves nothing.
      {{4, 0, 4}, "kill 2, wait 5, healed, start 2, wait 3, marked 2, wait 6, copied-once"},
      // No other member can take over a vote, and the first failure does not count for the second.
      {{5}, "kill 1, wait 5, healed, wait 2, all-vote, kill 2, wait 5, healed"},
      // The learner that should get a vote dies first.
      {{7, 0, 1}, "kill 3, await-mark 3, kill new-voter, wait 3, all-vote"},
      // A zone is cut off.
      {{9, 3}, "isolate 2 5 8, wait 12, all-vote, reconnect, wait 8, no-copy"},
      // Over a third are silent, and then fewer.
      {{9}, "kill 0 6 7 8, wait 9, unmarked 0, start 8, wait 3, unmarked 0, start 0 6 7, no-copy"},
      // A new leader continues the clocks.
      {{7}, "kill 2, wait 4, elect, wait 3, marked 2, healed"},
      // A crash loop, a stalled disk and a node that only sends are failures.
      {{4}, "3 x kill 2; wait 3; start 2; wait 1, marked 2, kill 2, healed"},
      {{4}, "stall 2, wait 10, healed"},
      {{4}, "deafen 2, wait 7, healed"},
      // A zone returns node by node.
      {{9, 3},
       fmt::format("kill 2 5 8, wait 7, start {}, wait {}, start 2 5 8, wait 8, no-copy",
                   2 + 3 * first, 1 + random.below(3))},
      // A partition has no majority.
      {{9, 0, 1}, "kill 0 1, wait 8, unmoved, start 0 1, wait 8, no-copy"},
      // Only another zone can take over.
      {{4, 4}, "kill 0, wait 5, healed"},
      // A move loses its majority, and other partitions need its receiver.
      {{5, 0, 10}, "kill 0, await-mark 0, await-move, kill 1, wait 7, healed-if-possible"},
      {{7, 3, 8}, "kill 0, await-mark 0, await-move, kill 1, wait 7, healed-if-possible"},
      // The receiver dies, or has no link to the leader.
      {{7}, "kill 0, await-mark 0, await-move, kill new, wait 7, healed"},
      {{7, 0, 1}, "kill 0, cut 3 1 2, wait 7, healed"},
      {{7, 0, 1}, "kill 0, await-mark 0, await-move, cut new 1 2, wait 7, healed"},
      // A single broken link is no failure.
      {{5}, "cut 0 1, cut 2 3, wait 9, unmarked 0 1 2 3, no-copy"},
      // All original replicas are lost, and their nodes receive replicas again on request.
      {{9, 3, 3},
       "kill 0, wait 5, healed, kill 1, wait 5, healed, kill 2, wait 5, healed, "
       "start 0 1 2, wait 8, rebalance"},
      {{9, 3},
       "kill 8, wait 7, healed, kill 0, wait 5, healed, kill 1, wait 5, healed, "
       "kill 2, wait 5, healed"},
      {{9}, "isolate 4 5 7 0, wait 12, reconnect, wait 8, no-copy"},
      {{9, 3}, "kill 2, wait 1, kill 5 8, wait 12, healed, all-vote"},
      // A node fails ten times.
      {{4, 0, 4}, "10 x kill 2; wait 7; start 2; wait 7, copied-once"},
      // Brief failures of a second node only stop the clocks, and a long outage resets them.
      {{5}, "kill 0, 3 x wait 3; isolate 4; wait 2; reconnect, wait 1, marked 0"},
      {{9}, "kill 0, wait 3, kill 6 7 8, wait 9, start 6 7 8, wait 3, unmarked 0"},
  };
  return all[index % all.size()];
}

std::string fault_during_move(const ClusterShape& shape, Prng& random) {
  constexpr std::array kFaults = {"start 0", "kill 0", "elect", "remove 1", "kill new"};
  return random.chance(2, 3) ? kFaults.at(random.below(kFaults.size()))
                             : fmt::format("kill {}", 1 + random.below(bound_of(shape.nodes - 1)));
}

std::string random_events(const ClusterShape& shape, Prng& random) {
  constexpr std::array kLosses = {"step",       "3 x step", "wait 2",
                                  "wait 5",     "wait 6",   "kill {0}",
                                  "stall {0}",  "elect",    "kill {0}, await-mark {0}",
                                  "isolate {2}"};
  constexpr std::array kOthers = {"start {0}", "start {0} {1}", "mute {0} {1}", "reconnect",
                                  "remove {0}"};
  const auto nodes = bound_of(shape.nodes);
  const auto others = random.below(3);
  std::string events;
  for (auto count = 6 + random.below(12); count > 0; --count) {
    const auto a = random.below(nodes);
    const auto b = (a + 1 + random.below(nodes - 1)) % nodes;
    std::vector<std::uint64_t> zone;
    for (auto node = a % 3; node < nodes; node += 3) {
      zone.push_back(node);
    }
    const auto* event = random.chance(others, 4) ? kOthers.at(random.below(kOthers.size()))
                                                 : kLosses.at(random.below(kLosses.size()));
    events += fmt::format(fmt::runtime(event), a, b, fmt::join(zone, " ")) + ", ";
  }
  return events;
}

}  // namespace

HealingHistory healing_history(const Options& options) {
  auto random = chance_of(options.seed, "healing history");
  const auto index = options.seed - 1;
  const auto family = static_cast<HistoryFamily>(options.heal_history);
  if (family == HistoryFamily::kRules) {
    return rule_history(index, random);
  }
  // The two counts are coprime, so each shape meets each step.
  const auto shape = kClusterShapes.at(index % kClusterShapes.size());
  auto events = fmt::format("kill 0, await-mark 0, {} x step, ", index % kMoveSteps);
  if (family == HistoryFamily::kReturns) {
    return {shape, events + "start 0, wait 2, healed, copied-once"};
  }
  if (family == HistoryFamily::kRandom) {
    return {shape, random_events(shape, random) + kHistoryEnd};
  }
  for (auto count = 1 + random.below(2); count > 0; --count) {
    events += fault_during_move(shape, random);
    events += fmt::format(", {} x step, ", random.below(3));
  }
  return {shape, events + kHistoryEnd};
}

void adapt_to_history(Options& options) {
  const auto shape = healing_history(options).shape;
  options.nodes = shape.nodes;
  options.partitions = shape.partitions;
  options.zones = shape.zones;
  options.zone_names.clear();
  for (std::int64_t zone = 1; zone <= shape.zones; ++zone) {
    options.zone_names.push_back(fmt::format("zone{}", zone));
  }
  options.heal_ms = std::max(options.heal_ms, kMinHistoryHealMs);
  options.drift_ppm = std::min(options.drift_ppm, Options().drift_ppm);
  options.placed = 2;
  options.spares = options.forwarding = options.liveness = options.transfer = 0;
  options.backup_ms = options.replace_ms = options.lose_majority_ms = options.eviction = 0;
  options.disk_lost_ms = options.policy_ms = 0;
}

}  // namespace kvorum::sim
