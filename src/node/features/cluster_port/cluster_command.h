// CLUSTER with its subcommands, and ROLE, in the formats of Redis 7.
#pragma once

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/cluster/membership.h"
#include "node/base/options.h"
#include "node/features/cluster_port/slot_map.h"

namespace kvorum::node {

struct ClusterCommandContext {
  const Options& options;
  const Membership& membership;
  const SlotMap& slots;
  ByteView local_address;  // this node's end of the client's connection
};

// Returns whether the reply is the slot map.
bool reply_cluster(const ClusterCommandContext& context, Args args, ReplyWriter& reply);
// ROLE. On the Cluster port, it follows the slot map.
void reply_master_role(const std::vector<SlotMap::Endpoint>& replicas, ReplyWriter& reply);
void reply_cluster_role(const SlotMap& slots, ByteView local_address, ReplyWriter& reply);

}  // namespace kvorum::node
