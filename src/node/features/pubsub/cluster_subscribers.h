// Counts subscribers over this node and all reachable ones, and answers PUBSUB.
#pragma once

#include <cstdint>
#include <vector>

#include "kv/base/subscribers.h"
#include "node/features/pubsub/relay.h"
#include "node/features/pubsub/subscriptions.h"

namespace kvorum::node {

class ClusterSubscribers final : public kv::Subscribers {
 public:
  // Without a relay, it covers only this node.
  ClusterSubscribers(const Subscriptions& local, const Relay* relay)
      : local_(local), relay_(relay) {}

  std::int64_t count(ByteView channel, bool sharded) const override;
  void describe(Args args, ReplyWriter& reply) const override;

 private:
  template <class Visit>
  void each_peer(Visit visit) const {
    if (relay_ != nullptr) {
      relay_->each_reachable(visit);
    }
  }
  // Sorted, each name once.
  std::vector<ByteView> names(TopicKind kind, ByteView pattern) const;
  std::int64_t count_exact(TopicKind kind, ByteView name) const;

  const Subscriptions& local_;
  const Relay* relay_;
};

}  // namespace kvorum::node
