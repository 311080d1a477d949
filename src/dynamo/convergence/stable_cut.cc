#include "dynamo/convergence/stable_cut.h"

#include <algorithm>
#include <utility>

#include "dynamo/core.h"
#include "dynamo/limits.h"

namespace kvorum::dynamo {

void StableCut::hear(NodeId node, const Context& known, Context cut, const Context& stored) {
  heard_[node].merge(known);
  cut.meet(stored);  // it may count on another incarnation of this node
  cut_.merge(cut);
}

void StableCut::keep_only(std::span<const NodeId> replicas) {
  std::erase_if(heard_, [replicas](const auto& item) {
    return std::ranges::find(replicas, item.first) == replicas.end();
  });
  stage_.reset();  // it may wait for what only a former replica knew
}

bool StableCut::raise(const Context& stored, const Context& known, std::span<const NodeId> others) {
  Stage fresh{stored, known};
  for (const NodeId node : others) {
    const auto theirs = heard_.find(node);
    if (theirs == heard_.end()) {
      return false;
    }
    fresh.cut.meet(theirs->second);
    fresh.made.merge(theirs->second);
  }
  cut_.merge(fresh.cut);
  if (stage_ && !cut_.covers(stage_->made)) {
    return false;
  }
  bool closes = false;
  if (stage_) {
    closes = std::ranges::any_of(stage_->cut.seen(), [this](const Context::Seen& one) {
      return one.counter == kClosed && limit_.of(one.replica) != kClosed;
    });
    limit_.merge(stage_->cut);
  }
  stage_ = std::move(fresh);
  return closes;
}

}  // namespace kvorum::dynamo
