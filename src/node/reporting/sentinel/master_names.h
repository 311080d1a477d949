// The master names that Sentinel clients can ask for, and the nodes that suit each.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum::node {

struct ClusterModule;
class GroupDirectory;

struct MasterName {
  bool is_zone() const { return !zone.empty(); }
  bool has_data(NodeId node) const;
  // The first group of `preferred` that has the node. Lower is better.
  std::size_t rank(NodeId node) const;

  // Of a placed keyspace: the nodes with a replica.
  std::optional<std::vector<NodeId>> holders = {};
  // Of a zone: its nodes with a replica of `main`, or all its nodes if none has one.
  std::vector<NodeId> zone = {};
  std::vector<std::vector<NodeId>> preferred = {};
};

using MasterNames = std::map<Bytes, MasterName, std::less<>>;

// `configured` stands for `main`, unless another placed keyspace has that name. A zone's name is
// `configured`, a dot and the zone.
MasterNames master_names(const Bytes& configured, const ClusterModule& cluster,
                         const GroupDirectory& groups);

}  // namespace kvorum::node
