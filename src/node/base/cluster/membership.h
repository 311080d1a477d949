// The nodes of the cluster, their addresses and the state of the links to them. Every module takes
// the node list from here. It is that of cluster.toml until group 0 stores one; from then on it is
// the newest stored list that this node has applied or received in a handshake.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "model/cluster/forward.h"
#include "model/cluster/members.h"
#include "node/base/options.h"
#include "node/base/output.h"
#include "store/store.h"

namespace kvorum::node {

// The list that a data directory remembers; its version is 0 if there is none.
Result<MemberList> read_members(const store::Store& store);
store::Operation put_members(const MemberList& list);

class Membership {
 public:
  struct Peer {
    bool up = false;
    PeerHello hello;  // from the last handshake
    Instant up_since;
    Instant down_since;
  };

  explicit Membership(const Options& options) : options_(options), nodes_(options.members) {}
  // Fails if this node has been removed.
  Result<void> open(const store::Store& store);

  // Ascending; always with this node, and without lost ones.
  const std::vector<NodeId>& nodes() const { return nodes_; }
  const std::vector<NodeId>& founders() const {
    return list_.version == 0 ? nodes_ : list_.founders;
  }
  const MemberList& list() const { return list_; }
  bool contains(NodeId node) const;
  MemberState own_state() const;
  bool is_removed() const { return own_state() >= MemberState::kStopping; }
  // Session tokens include it. It changes with a recovery, which may have lost what they name.
  ClusterId token_id() const {
    return ClusterId(options_.cluster.value() ^ list_.recovery.value());
  }
  // The best one known, also of a node that was removed while this one ran.
  NodeAddress address(NodeId node) const;
  NodeAddress own_address() const;
  // From the last handshake with each node, even if that was before this node's restart.
  const AnnouncedAddresses& announced() const { return announced_; }
  // The same for the Cluster port of another node; 0 if it has none.
  std::uint16_t last_cluster_port(NodeId node) const;

  // The other nodes whose link has gone up or down since the start.
  const std::map<NodeId, Peer>& peers() const { return peers_; }
  bool is_up(NodeId node) const;
  bool reaches(NodeId node) const { return node == options_.self || is_up(node); }
  // The other members to which this node has a link.
  std::vector<NodeId> connected_nodes() const;
  bool reaches_all() const;
  // Of this node, or of one whose link is up; otherwise 0.
  Incarnation incarnation_of(NodeId node) const;

  // Ignores a list that is not newer.
  void adopt(const MemberList& list);
  // Ignores all lists until the one that records this recovery. An entry from before it could
  // remove a survivor.
  void await_recovery(Formation id) { awaited_recovery_ = id; }
  // Whether nodes() may have changed since the last call.
  bool take_change() { return std::exchange(changed_, false); }
  // A member whose link is down says where it is.
  void on_address(NodeId node, const NodeAddress& address);
  void on_peer_up(const PeerHello& hello, Instant now);
  void on_peer_down(NodeId node, Instant now);

  // Both take effect with the next drain().
  void disconnect(NodeId node) { to_disconnect_.push_back(node); }
  void repeat_handshakes() { repeat_handshakes_ = true; }
  void persist(store::Batch& batch);
  void drain(Output& out);

 private:
  std::vector<NodeAddress> routes_to(NodeId node) const;
  void set_announced(NodeId node, const AnnouncedAddress& address);

  const Options& options_;
  std::vector<NodeId> nodes_;
  MemberList list_;
  Formation awaited_recovery_;
  std::map<NodeId, NodeAddress> stored_;    // by this list or an earlier one
  std::map<NodeId, NodeAddress> reported_;  // in handshakes, and not stored yet
  AnnouncedAddresses announced_;
  std::map<NodeId, std::uint16_t> cluster_ports_;
  std::map<NodeId, Peer> peers_;
  std::vector<NodeId> to_disconnect_;
  bool repeat_handshakes_ = false;
  bool changed_ = false;
  bool list_due_ = false;       // not on disk yet
  bool routes_due_ = false;     // not handed out yet
  bool ports_due_ = false;      // not on disk yet
  bool announced_due_ = false;  // not on disk yet
};

}  // namespace kvorum::node
