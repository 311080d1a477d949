#include "node/features/cluster_port/cluster_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "commands/subcommands.h"

namespace kvorum::node {
namespace {

constexpr SubcommandForm kClusterForms[] = {{"SLOTS", 2, 2}, {"SHARDS", 2, 2},  {"NODES", 2, 2},
                                            {"INFO", 2, 2},  {"KEYSLOT", 3, 3}, {"MYID", 2, 2},
                                            {"HELP", 2, 2}};
constexpr ByteView kClusterHelp[] = {
    "CLUSTER <subcommand> [<arg> ...]. To change the nodes, use KV.MEMBERS. Subcommands are:",
    "SLOTS|SHARDS|NODES",
    "    Describe the nodes and the slots that they own.",
    "INFO",
    "    Report whether all slots have an owner.",
    "KEYSLOT <key>",
    "    Return the slot of a key.",
    "COUNTKEYSINSLOT <slot>",
    "    Return the number of keys in one of this node's slots.",
    "GETKEYSINSLOT <slot> <count>",
    "    Return up to <count> of those keys.",
    "MYID",
    "    Return the id of this node.",
};

class SlotReport {
 public:
  explicit SlotReport(const ClusterCommandContext& context)
      : context_(context), shards_(context.slots.shards()) {}

  // Clients expect 40 hexadecimal digits, and tools abbreviate them to the first eight.
  std::string id_of(NodeId node) const {
    return fmt::format("{:08x}{:032x}", node.value(), context_.options.cluster.value());
  }
  void reply_slots(ReplyWriter& reply) const;
  void reply_shards(ReplyWriter& reply) const;
  std::string nodes() const;
  std::string info() const;

 private:
  static std::vector<NodeId> nodes_of(const Shard& shard);
  SlotMap::Endpoint endpoint(NodeId node) const {
    return context_.slots.endpoint(node, context_.local_address);
  }
  bool is_up(NodeId node) const { return context_.membership.reaches(node); }
  void reply_shard_node(NodeId node, bool is_master, ReplyWriter& reply) const;

  const ClusterCommandContext& context_;
  std::vector<Shard> shards_;
};

std::vector<NodeId> SlotReport::nodes_of(const Shard& shard) {
  auto nodes = shard.replicas;
  nodes.insert(nodes.begin(), shard.master);
  nodes.insert(nodes.end(), shard.failed_replicas.begin(), shard.failed_replicas.end());
  return nodes;
}

void SlotReport::reply_slots(ReplyWriter& reply) const {
  std::map<std::pair<std::uint32_t, std::uint32_t>, const Shard*> ranges;
  for (const auto& shard : shards_) {
    for (const auto range : shard.ranges) {
      ranges[{range.first, range.last}] = &shard;
    }
  }
  reply.array(ranges.size());
  for (const auto& [range, shard] : ranges) {
    auto nodes = shard->replicas;  // this format cannot flag the failed ones
    nodes.insert(nodes.begin(), shard->master);
    reply.array(2 + nodes.size());
    reply.integer(range.first);
    reply.integer(range.second);
    for (const auto node : nodes) {
      const auto address = endpoint(node);
      reply.array(4);
      reply.bulk(address.host);
      reply.integer(address.port);
      reply.bulk(id_of(node));
      reply.map(0);
    }
  }
}

void SlotReport::reply_shards(ReplyWriter& reply) const {
  reply.array(shards_.size());
  for (const auto& shard : shards_) {
    reply.map(2);
    reply.bulk("slots");
    reply.array(2 * shard.ranges.size());
    for (const auto range : shard.ranges) {
      reply.integer(range.first);
      reply.integer(range.last);
    }
    reply.bulk("nodes");
    const auto nodes = nodes_of(shard);
    reply.array(nodes.size());
    for (const auto node : nodes) {
      reply_shard_node(node, node == shard.master, reply);
    }
  }
}

void SlotReport::reply_shard_node(NodeId node, bool is_master, ReplyWriter& reply) const {
  const auto address = endpoint(node);
  const auto text = [&reply](ByteView name, ByteView value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  reply.map(7);
  text("id", id_of(node));
  reply.bulk("port");
  reply.integer(address.port);
  text("ip", address.host);
  text("endpoint", address.host);
  text("role", is_master ? "master" : "replica");
  reply.bulk("replication-offset");
  reply.integer(0);
  text("health", is_up(node) ? "online" : "fail");
}

std::string SlotReport::nodes() const {
  std::string text;
  for (const auto& shard : shards_) {
    for (const auto node : nodes_of(shard)) {
      const auto address = endpoint(node);
      const bool is_master = node == shard.master;
      const ByteView failure = is_master && !shard.has_failed ? ",fail?" : ",fail";
      text += fmt::format("{} {}:{}@{} {}{}{} {} 0 0 {} {}", id_of(node), address.host,
                          address.port, context_.membership.address(node).peer_port,
                          node == context_.options.self ? "myself," : "",
                          is_master ? "master" : "slave", is_up(node) ? "" : failure,
                          is_master ? "-" : id_of(shard.master), shard.epoch,
                          is_up(node) ? "connected" : "disconnected");
      for (const auto range : shard.ranges) {
        text += is_master ? fmt::format(" {}-{}", range.first, range.last) : "";
      }
      text += '\n';
    }
  }
  return text;
}

std::string SlotReport::info() const {
  std::uint32_t assigned = 0;
  std::uint32_t reachable = 0;
  std::size_t known = 0;
  std::uint64_t epoch = 0;
  std::uint64_t own_epoch = 0;
  for (const auto& shard : shards_) {
    for (const auto range : shard.ranges) {
      assigned += range.last - range.first + 1;
      reachable += is_up(shard.master) ? range.last - range.first + 1 : 0;
    }
    known += nodes_of(shard).size();
    epoch = std::max(epoch, shard.epoch);
    own_epoch = has_node(nodes_of(shard), context_.options.self) ? shard.epoch : own_epoch;
  }
  const auto failed = std::min(assigned, context_.slots.failed_slots());
  reachable = std::min(reachable, assigned - failed);
  return fmt::format(
      "cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\n"
      "cluster_slots_pfail:{}\r\ncluster_slots_fail:{}\r\ncluster_known_nodes:{}\r\n"
      "cluster_size:{}\r\ncluster_current_epoch:{}\r\ncluster_my_epoch:{}\r\n"
      "cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\n"
      "total_cluster_links_buffer_limit_exceeded:0\r\n",
      assigned == kSlotCount && !context_.slots.lacks_leaders() ? "ok" : "fail", assigned,
      reachable, assigned - reachable - failed, failed, std::max<std::size_t>(known, 1),
      shards_.size(), epoch, own_epoch);
}

// Some clients replace their whole map with an incomplete one. After an error they ask another
// node.
bool has_all_owners(const SlotMap& slots) {
  const auto* main = slots.keyspace();
  return main != nullptr && (main->leaderless() || slots.owned().has_value());
}

}  // namespace

bool reply_cluster(const ClusterCommandContext& context, Args args, ReplyWriter& reply) {
  const auto subcommand = check_subcommand(args, kClusterForms);
  if (!subcommand) {
    reply.error(subcommand.error());
    return false;
  }
  const auto name = *subcommand;
  if (name == "KEYSLOT") {
    reply.integer(slot_of(args[2]).value());
    return false;
  }
  const SlotReport report(context);
  if (name == "HELP") {
    reply.array(std::size(kClusterHelp));
    for (const auto line : kClusterHelp) {
      reply.status(line);
    }
  } else if (name == "MYID") {
    reply.bulk(report.id_of(context.options.self));
  } else if (name == "INFO") {
    reply.verbatim("txt", report.info());
  } else if (!has_all_owners(context.slots)) {
    reply.error(no_owner());
  } else if (name == "NODES") {
    reply.verbatim("txt", report.nodes());
    return true;
  } else {
    name == "SLOTS" ? report.reply_slots(reply) : report.reply_shards(reply);
    return true;
  }
  return false;
}

void reply_master_role(const std::vector<SlotMap::Endpoint>& replicas, ReplyWriter& reply) {
  reply.array(3);
  reply.bulk("master");
  reply.integer(0);
  reply.array(replicas.size());
  for (const auto& [host, port] : replicas) {
    reply.array(3);
    reply.bulk(host);
    reply.bulk(std::to_string(port));
    reply.bulk("0");
  }
}

void reply_cluster_role(const SlotMap& slots, ByteView local_address, ReplyWriter& reply) {
  if (const auto master = slots.master()) {
    const auto address = slots.endpoint(master, local_address);
    reply.array(5);
    reply.bulk("slave");
    reply.bulk(address.host);
    reply.integer(address.port);
    reply.bulk("connected");
    return reply.integer(0);
  }
  std::vector<SlotMap::Endpoint> replicas;
  for (const auto node : slots.replicas()) {
    replicas.push_back(slots.endpoint(node, local_address));
  }
  reply_master_role(replicas, reply);
}

}  // namespace kvorum::node
