#include "sim/drills/forwarding_check.h"

#include <fmt/format.h>

#include "kv/machine/machine.h"
#include "model/command.h"
#include "model/keyspaces/partitions.h"
#include "sim/drills/pop_check.h"
#include "sim/engine/chance.h"
#include "sim/invariants/census.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {
namespace {

constexpr const char* kCoversKeyspace = "keyspace-wide commands cover all partitions";
constexpr Duration kForwardingTime = 300ms;  // many network delays

std::size_t keys_at_leaders(Cluster& cluster, const Keyspace& keyspace) {
  std::size_t keys = 0;
  for (const auto id : partitions_of(keyspace)) {
    if (const auto leader = cluster.leader(id)) {
      keys += cluster.servers().at(*leader)->node().machine(id)->size();
    }
  }
  return keys;
}

std::string compare_keys(Caller& caller, const Keyspace& keyspace, NodeId node) {
  KeyCensus census;
  census.add(caller, {node, keyspace.name});
  const auto any = caller.await({node, keyspace.name}, {"RANDOMKEY"});
  const auto stored = keys_at_leaders(caller.cluster(), keyspace);
  if (census.counts(stored) && census.listed.contains(any.text)) {
    return {};
  }
  return fmt::format("'{}' has {} keys; node {} reports {}, and RANDOMKEY '{}'", keyspace.name,
                     stored, node.value(), census.text(), any.text);
}

void check_whole_keyspace(Caller& caller, const Keyspace& keyspace, Prng& random) {
  auto& cluster = caller.cluster();
  const Target target{caller.any_node(random), keyspace.name};
  for (const auto& tag : cluster_list_keys(keyspace.partitions)) {
    caller.insist(target, {"SET", tag + "counted", "1"});
  }
  for (const auto node : cluster.nodes_in_service()) {
    require_at_rest(caller, kCoversKeyspace, [&] { return compare_keys(caller, keyspace, node); });
  }
  const char* flush = keyspace.is_database() && random.chance(1, 2) ? "FLUSHALL" : "FLUSHDB";
  caller.insist(target, {flush});
  require_at_rest(caller, kCoversKeyspace, [&] {
    const auto left = keys_at_leaders(cluster, keyspace);
    return left == 0 ? ""
                     : fmt::format("{} at node {} leaves {} keys in '{}'", flush,
                                   target.node.value(), left, keyspace.name);
  });
}

// The script does not declare the key, so only the node that runs it can refuse it.
void check_script_permissions(Caller& caller, NodeId node) {
  const auto write = [&](const char* key) {
    return caller.await_last(
        node, {{"AUTH", "limited", "any"},
               {"EVAL", "return redis.call('SET', ARGV[1], 1)", "1", "{acl}own", key}});
  };
  require_at_rest(caller, "a forwarded command has its user's permissions", [&] {
    const auto own = write("{acl}own");
    const auto other = write("{acl}other");
    return !own.is_error() && other.is_error() && !is_unavailable(other)
               ? ""
               : fmt::format("node {} answers '{}' for the user's key, and '{}' for another",
                             node.value(), own.text, other.text);
  });
}

void check_database_permissions(Caller& caller, NodeId node) {
  const auto neighbour = caller.open(node);
  caller.send(neighbour, {"CLIENT", "SETNAME", "neighbour"}, Caller::kNoTimeout,
              [](const wire::Reply&) {});
  caller.run_for(kForwardingTime);
  const auto ask = [&](const Caller::Args& command) {
    return caller.await_last(node, {{"AUTH", "tenant", "any"}, command});
  };
  constexpr const char* kRule = "a user acts only on its databases";
  require_at_rest(caller, kRule, [&] {
    const auto reply = ask({"SCRIPT", "FLUSH"});
    return reply.text.starts_with("NOPERM")
               ? ""
               : fmt::format("node {} answers SCRIPT FLUSH with '{}'", node.value(), reply.text);
  });
  if (ask({"CLIENT", "KILL", "NAME", "neighbour"}).integer > 0) {
    caller.cluster().fail(Failure::kSafety, kRule,
                          "CLIENT KILL closed a connection of another database");
  }
  caller.close(neighbour);
}

void check_cancellation(Caller& caller, NodeId producer) {
  std::vector<std::uint64_t> conns;
  for (const auto node : caller.cluster().nodes_in_service()) {
    conns.push_back(caller.open(node));
    caller.send(conns.back(), {"BLPOP", "abandoned", "0"}, Caller::kNoTimeout,
                [](const wire::Reply&) {});
  }
  caller.run_for(kForwardingTime);
  for (const auto conn : conns) {
    caller.close(conn);
  }
  caller.run_for(kForwardingTime);
  caller.insist({producer}, {"RPUSH", "abandoned", "job"});
  caller.run_for(kForwardingTime);
  if (caller.insist({producer}, {"LLEN", "abandoned"}).integer == 0) {
    caller.cluster().fail(Failure::kSafety, "a blocked pop ends with its connection",
                          "a job was taken after all consumers had disconnected");
  }
}

// The origin has not applied the write that makes the transaction too large.
void check_large_transaction(Caller& caller, NodeId origin) {
  constexpr const char* kSource = "{large}open";
  constexpr const char* kTarget = "{large}closed";
  auto& cluster = caller.cluster();
  const auto leader = cluster.leader(cluster.partition_of("main", kSource));
  if (!leader || leader == origin || !cluster.running(origin) ||
      cluster.servers().at(origin)->hello().version < kNewestVersion) {
    return;
  }
  // Nine copies of this sparse string exceed the default of command_memory_bytes.
  Caller::Args read(10, kTarget);
  read.front() = "MGET";
  cluster.network().clog(*leader, origin, 50ms);
  caller.insist({*leader}, {"SETBIT", kSource, "1000000000", "1"});
  const auto reply =
      caller.await_last(origin, {{"MULTI"}, {"RENAME", kSource, kTarget}, read, {"EXEC"}});
  cluster.network().clog(*leader, origin, {});
  if (reply.elements.size() == 2 && !reply.elements[0].is_error() && reply.elements[1].is_error()) {
    cluster.fail(Failure::kSafety, "a transaction takes effect as a whole",
                 fmt::format("node {} ran RENAME, but MGET got '{}'", origin.value(),
                             reply.elements[1].text));
  }
  caller.insist({*leader}, {"DEL", kSource, kTarget});
}

}  // namespace

void check_forwarding(Caller& caller) {
  auto& cluster = caller.cluster();
  auto random = chance_of(cluster.options().seed, "forwarding checks");
  caller.insist({caller.any_node(random)},
                {"ACL", "SETUSER", "limited", "on", "nopass", "~{acl}own", "+@all"});
  check_cancellation(caller, caller.any_node(random));
  for (const auto node : cluster.nodes_in_service()) {
    check_script_permissions(caller, node);
  }
  const auto table = cluster.table();  // the original may change while the simulation runs
  for (const auto& keyspace : table.keyspaces) {
    if (keyspace.is_placed()) {
      check_whole_keyspace(caller, keyspace, random);
    }
  }
  if (cluster.options().consumers != 0 && cluster.options().eviction == 0) {
    check_forwarded_pops(caller);
    for (const auto origin : cluster.nodes_in_service()) {
      check_large_transaction(caller, origin);
    }
  }
  const auto node = caller.any_node(random);
  caller.insist({node}, {"ACL", "SETUSER", "tenant", "on", "nopass", "~*", "+@all", "db=1"});
  check_database_permissions(caller, node);
}

void check_work_memory(Caller& caller) {
  require_at_rest(caller, "work memory is released", [&] {
    for (const auto& [id, server] : caller.cluster().servers()) {
      if (server->running() && server->node().uses_work_memory()) {
        return fmt::format("node {} holds or awaits work memory after the load", id.value());
      }
    }
    return std::string();
  });
}

void check_client_memory(Caller& caller) {
  auto& cluster = caller.cluster();
  cluster.close_all_connections();
  caller.run_for(kForwardingTime);
  require_at_rest(caller, "client memory is released", [&] {
    for (const auto& [id, server] : cluster.servers()) {
      if (const auto bytes = server->client_bytes(); bytes > 0) {
        return fmt::format("the cluster has no clients, and node {} holds {} bytes for them",
                           id.value(), bytes);
      }
    }
    return std::string();
  });
}

}  // namespace kvorum::sim
