// The primary: the node that Sentinel clients are sent to. It is stored in group 0, so that all
// nodes name the same one. It has no other privilege, and consistency does not depend on it.
// Each master name (master_names.h) has a primary of its own.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/runtime.h"
#include "node/reporting/sentinel/master_names.h"
#include "node/reporting/sentinel/monitor.h"

namespace kvorum::node {

class Primary {
 public:
  static constexpr ByteView kKey = "primary";          // in group 0: "<epoch> <node>"
  static constexpr ByteView kOthersKey = "primaries";  // "<epoch> <name>:<node> ..."
  // A name returns to a preferred node that has been ready for this long.
  static constexpr Duration kReturnDelay = 30s;

  using ByName = std::map<Bytes, NodeId, std::less<>>;

  Primary(Runtime& runtime, const Membership& membership, MetadataGroup& meta, NodeMonitor& monitor)
      : runtime_(runtime), membership_(membership), meta_(meta), monitor_(monitor) {}

  NodeId node() const { return node_; }  // 0: none yet
  NodeId node(ByteView name) const;
  // The nodes other than the primary that have data of the master name.
  std::vector<NodeId> replicas(ByteView name) const;
  const ByName& others() const { return others_; }
  // Those in use. The configured master name comes first.
  std::vector<ByteView> names() const;
  bool has_name(ByteView name) const { return name == default_name() || names_.contains(name); }
  const MasterName& describe(ByteView name) const;
  // Under any name.
  bool is_primary(NodeId id) const;
  std::uint64_t epoch() const { return epoch_ + others_epoch_; }
  // An unavailable primary stays usable while no other node is ready: with full disks, for
  // example, clients can still read and delete.
  bool is_usable(NodeId id) const;
  // Whether it and a majority have replied to that probe.
  bool is_confirmed(ByteView name, std::uint64_t round) const;
  // The best ready node other than `excluded`, or 0.
  NodeId alternative_to(NodeId excluded) const;

  void set_names(MasterNames names) { names_ = std::move(names); }
  // A zone's name comes into use when a client asks for it, or for all names.
  void on_lookup(std::optional<ByteView> name);
  // Reads group 0. `preferred` leads the keyspace `main`, so it need not forward writes.
  void refresh(NodeId preferred);
  // On the leader of group 0: replaces a primary that is not usable, lacks the data, or stands in
  // for a preferred node. Any node gives a zone's name its first primary.
  void supervise();
  Result<void> fail_over(ByteView name);

 private:
  struct Suspicion {
    Instant since;
    std::uint64_t round = 0;
  };

  ByteView default_name() const { return runtime_.options().sentinel_name; }
  // The best ready node other than its primary, or 0. `assigned` spreads the names.
  NodeId successor(ByteView name, const ByName& assigned) const;
  bool needs_successor(ByteView name) const;
  void note_readiness();
  void refresh_others();
  Result<void> replace(const std::vector<ByteView>& replaced);
  void propose(ByteView key, ByteView before, ByteView after);

  Runtime& runtime_;
  const Membership& membership_;
  MetadataGroup& meta_;
  NodeMonitor& monitor_;
  Bytes record_;
  NodeId node_;
  std::uint64_t epoch_ = 0;
  Bytes others_record_;
  ByName others_;
  std::uint64_t others_epoch_ = 0;
  MasterNames names_;
  std::set<Bytes, std::less<>> wanted_;  // names of zones that have no primary yet
  std::map<NodeId, Instant> ready_since_;
  // A name does not return sooner after it has left, or SENTINEL FAILOVER would be undone at once.
  std::map<std::pair<Bytes, NodeId>, Instant> left_at_;
  NodeId preferred_;
  std::optional<Suspicion> suspicion_;
};

}  // namespace kvorum::node
