#include "dynamo/convergence/frontiers.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace kvorum::dynamo {

Frontiers::Frontiers(const Options& options, Clock& clock) : clock_(clock), unconfirmed_(clock) {
  own_.origin = options.self;
  own_.floor = options.is_new_incarnation ? 0 : clock.earlier();
}

const Frontier& Frontiers::own() {
  own_.counter = clock_.counter();
  unconfirmed_.list_tails(own_.tails);
  return own_;
}

void Frontiers::load(const StoredFrontier& stored) {
  const Frontier& frontier = stored.frontier;
  if (frontier.origin == own_.origin && frontier.counter == clock_.earlier()) {
    own_ = frontier;  // from a clean shutdown
    if (!frontier.tails.empty()) {
      unconfirmed_.assume_earlier();
    }
  }
  next_sequence_ = std::max(next_sequence_, stored.sequence + 1);
  if (const auto* known = find(frontier.origin);
      known == nullptr || known->counter < frontier.counter) {
    known_[frontier.origin] = {stored, false};
  }
}

void Frontiers::learn(const Frontier& frontier) {
  if (const auto at = known_.find(frontier.origin); at != known_.end()) {
    if (at->second.stored.frontier.counter < frontier.counter) {
      at->second.stored.frontier = frontier;
      at->second.changed = true;
    }
    return;
  }
  const StoredFrontier stored{next_sequence_++, frontier};
  const auto replaced = std::find_if(known_.begin(), known_.end(), [&](const auto& item) {
    return item.second.stored.slot() == stored.slot();
  });
  if (replaced != known_.end()) {
    known_.erase(replaced);
  }
  known_[frontier.origin] = {stored, true};
}

const Frontier* Frontiers::find(ReplicaId origin) const {
  const auto at = known_.find(origin);
  return at == known_.end() ? nullptr : &at->second.stored.frontier;
}

void Frontiers::extend(const PartitionConfig& config, Context& cover) const {
  for (const auto& [origin, known] : known_) {
    if (has_node(config.replicas, origin.node) || has_node(config.others, origin.node) ||
        has_node(config.former, origin.node)) {
      extend_cover(known.stored.frontier, config, cover);
    }
  }
}

void Frontiers::take_changed(std::vector<StoredFrontier>& out) {
  learn(own());
  for (auto& [origin, known] : known_) {
    if (std::exchange(known.changed, false)) {
      out.push_back(known.stored);
    }
  }
}

void extend_cover(const Frontier& frontier, const PartitionConfig& config, Context& cover) {
  const auto covered = cover.of(frontier.origin);
  if (const auto extended = frontier.extend(config.id, config.generation, covered);
      extended > covered) {
    cover.add({frontier.origin, extended});
  }
}

}  // namespace kvorum::dynamo
