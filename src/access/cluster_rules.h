// How ACL rules apply to CLUSTER and ASKING, which only the Cluster port has and the catalog omits,
// and to KV.MEMBERS ADDRESSES, with which `kvorum cli` discovers the nodes on any port.
#pragma once

#include <cstdint>
#include <span>

#include "access/rules.h"

namespace kvorum::access {

struct ClusterCommand {
  enum class Use : std::uint8_t {
    // Cluster clients cannot work without it, so only a rule that names it takes it away.
    kDiscovery,
    kKeys,  // it needs the database too
  };
  ByteView name;  // as in rules
  int arity = 0;
  Categories categories = 0;
  Use use = Use::kKeys;
};

std::span<const ClusterCommand> cluster_commands();
// Null for other commands, and for unknown subcommands.
const ClusterCommand* find_cluster_command(std::span<const ByteView> args);

// Both ignore databases.
bool grants(const Selector& selector, const ClusterCommand& command);
bool may_run(const User& user, const ClusterCommand& command);

}  // namespace kvorum::access
