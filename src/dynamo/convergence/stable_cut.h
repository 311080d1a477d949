// The stable cut of one partition: the writes that every replica has (core.h).
#pragma once

#include <map>
#include <optional>
#include <span>

#include "dynamo/records/version.h"

namespace kvorum::dynamo {

class StableCut {
 public:
  const Context& cut() const { return cut_; }
  // An earlier cut. Every replica also has all writes that were made before it was reached, so the
  // tombstones that it covers can be dropped.
  const Context& limit() const { return limit_; }

  void load(const Context& cut) { cut_ = cut; }
  // Notes what another replica knows, and adopts its cut as far as this one has `stored` it.
  void hear(NodeId node, const Context& known, Context cut, const Context& stored);
  // What that node knew says nothing about its next incarnation.
  void forget(NodeId node) { heard_.erase(node); }
  // After a change of the replicas.
  void keep_only(std::span<const NodeId> replicas);
  // Advances both, if all `others` have been heard. True if the limit now closes another replica.
  bool raise(const Context& stored, const Context& known, std::span<const NodeId> others);

 private:
  struct Stage {  // `cut` becomes the limit once all have seen `made`
    Context cut;
    Context made;
  };

  Context cut_;
  Context limit_;
  std::optional<Stage> stage_;
  std::map<NodeId, Context> heard_;
};

}  // namespace kvorum::dynamo
