// A client on each node's Cluster port that polls CLUSTER NODES (sim/loads/slots/node_table.h), and
// subscribes to a shard channel in each partition that the node owned at the previous poll.
//
// No message arrives twice on a connection, or without a subscription. At rest, a node has ended
// the subscriptions of slots that left its shard, and messages reach the masters' subscribers.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/slots/node_table.h"

namespace kvorum::sim {

class ShardSubscribers final : public Load {
 public:
  explicit ShardSubscribers(World& world)
      : Load(world, "", world.new_caller(kFirstShardConn, node::Door::kCluster)) {}

  void start() override;
  void check() override;

  void on_iteration(const Server& server) override;
  // Reconnects after check().
  void resume() { is_paused_ = false; }
  // These run the simulation.
  void await_fail_flags();
  void await_delivery();

 private:
  struct Subscriber {
    NodeId node;
    std::uint64_t conn = 0;
    bool is_waiting = false;
    NodeTable table = {};
    std::set<std::string> channels = {};
    std::set<std::string> at_master = {};  // channels that the node has owned since SSUBSCRIBE
    std::set<std::string> received = {};
  };

  void tick();
  void poll(Subscriber& subscriber);
  void on_table(Subscriber& subscriber, const wire::Reply& reply);
  void on_push(Subscriber& subscriber, const wire::Reply& push);
  NodeId leader_of(const std::string& channel) const;
  std::string publish(const std::string& channel);  // returns the message
  std::string compare_fail_flags() const;
  std::string try_delivery();

  std::vector<std::string> channels_;
  std::deque<Subscriber> subscribers_;
  std::set<NodeId> inactive_;  // at some time, they were joining, leaving or removed
  bool is_paused_ = false;
  std::uint64_t next_message_ = 0;
};

}  // namespace kvorum::sim
