// The primary: the node that Sentinel clients are sent to. It is stored in group 0, so that all
// nodes name the same one. It has no other privilege, and consistency does not depend on it.
// Placed keyspaces are further master names, each with a primary among its replicas.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/runtime.h"
#include "node/reporting/sentinel/monitor.h"

namespace kvorum::node {

class Primary {
 public:
  static constexpr ByteView kKey = "primary";             // in group 0: "<epoch> <node>"
  static constexpr ByteView kKeyspacesKey = "primaries";  // "<epoch> <keyspace>:<node> ..."

  using ByName = std::map<Bytes, NodeId, std::less<>>;
  // For each master name whose keyspace is placed: the nodes with a replica.
  using Holders = std::map<Bytes, std::vector<NodeId>, std::less<>>;

  Primary(Runtime& runtime, const Membership& membership, MetadataGroup& meta, NodeMonitor& monitor)
      : runtime_(runtime), membership_(membership), meta_(meta), monitor_(monitor) {}

  NodeId node() const { return node_; }  // 0: none yet
  NodeId node(ByteView name) const;
  // The nodes other than the primary that have data of the master name.
  std::vector<NodeId> replicas(ByteView name) const;
  const ByName& of_keyspaces() const { return of_keyspaces_; }
  // The configured master name comes first.
  std::vector<ByteView> names() const;
  bool has_name(ByteView name) const { return name == default_name() || holders_.contains(name); }
  // Under any name.
  bool is_primary(NodeId id) const;
  std::uint64_t epoch() const { return epoch_ + keyspaces_epoch_; }
  // An unavailable primary stays usable while no other node is ready: with full disks, for
  // example, clients can still read and delete.
  bool is_usable(NodeId id) const;
  // Whether it and a majority have replied to that probe.
  bool is_confirmed(ByteView name, std::uint64_t round) const;
  // The best ready node other than `excluded`, or 0.
  NodeId alternative_to(NodeId excluded) const;

  void set_holders(Holders holders) { holders_ = std::move(holders); }
  // Reads group 0. `preferred` leads the keyspace `main`, so it need not forward writes.
  void refresh(NodeId preferred);
  // On the leader of group 0: replaces a primary that is not usable, or that lacks the data.
  void supervise();
  Result<void> fail_over(ByteView name);

 private:
  struct Suspicion {
    Instant since;
    std::uint64_t round = 0;
  };

  ByteView default_name() const { return runtime_.options().sentinel_name; }
  // Of the ready nodes with the data, the one that `assigned` names least often, or 0.
  NodeId ready_holder(ByteView name, NodeId excluded, const ByName& assigned) const;
  bool needs_successor(ByteView name) const;
  void refresh_keyspaces();
  Result<void> replace(const std::vector<ByteView>& replaced);
  void propose(ByteView key, ByteView before, ByteView after);

  Runtime& runtime_;
  const Membership& membership_;
  MetadataGroup& meta_;
  NodeMonitor& monitor_;
  Bytes record_;
  NodeId node_;
  std::uint64_t epoch_ = 0;
  Bytes keyspaces_record_;
  ByName of_keyspaces_;
  std::uint64_t keyspaces_epoch_ = 0;
  Holders holders_;
  NodeId preferred_;
  std::optional<Suspicion> suspicion_;
};

}  // namespace kvorum::node
