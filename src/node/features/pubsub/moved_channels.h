// Ends the Cluster port's subscriptions to shard channels whose slots have left this node.
#pragma once

#include "node/features/pubsub/subscriptions.h"

namespace kvorum::node {

class MovedChannels {
 public:
  MovedChannels(Sessions& sessions, Pipeline& pipeline, Subscriptions& subscriptions,
                const SlotMap& slots)
      : sessions_(sessions), pipeline_(pipeline), subscriptions_(subscriptions), slots_(slots) {}

  void tick();

 private:
  void check(Session& session);
  void unsubscribe(Session& session, const Bytes& channel);

  Sessions& sessions_;
  Pipeline& pipeline_;
  Subscriptions& subscriptions_;
  const SlotMap& slots_;
  SlotHistory::Revision checked_ = slots_.history().revision();
};

}  // namespace kvorum::node
