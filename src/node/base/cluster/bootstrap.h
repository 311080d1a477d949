// How a cluster forms, and which data directories may vote.
//
// An empty group 0 cannot tell whether it should be empty. So no node votes in one until every
// configured node has reported an empty one, and nodes that lost their disks cannot form a second
// cluster. The first entry holds the formation id and all incarnations. A node that meets a formed
// cluster joins it, whatever its flags.
//
// Nodes that were restored from a backup bootstrap in the same way, as long as it was the same one.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/cluster/forward.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "store/store.h"

namespace kvorum::node {

class Bootstrap {
 public:
  Bootstrap(Runtime& runtime, Membership& membership, const Metadata& metadata, MetadataGroup& meta)
      : runtime_(runtime), membership_(membership), metadata_(metadata), meta_(meta) {}
  // Fails if the directory belongs to a cluster of other nodes.
  Result<void> open(const store::Store& store);

  Formation formation() const { return formation_; }
  bool may_vote() const { return may_vote_; }
  // Whether the log of group 0 is empty, or has nothing but a restored backup.
  bool is_blank() const;
  bool is_restored() const;
  // Whether the first entry is applied.
  bool is_done() const;
  // The nodes that have yet to report an empty group 0.
  std::vector<NodeId> missing_nodes() const;
  // A founder registers its leaderless replica only once it has synced the first entry, which is
  // how the others learn of that.
  bool may_register_replica() const;
  // Whether a founder has yet to report that it has synced the first entry. Until then, the loss of
  // another disk can leave the cluster without a leader.
  bool awaits_founder() const;
  Bytes new_formation_id();
  // The keys and values that name the founding nodes in the first entry.
  std::vector<Bytes> founders();

  void fill_handshake(PeerHello& hello) const;
  // Adopts the member list of a peer of this cluster, and its address.
  void meet(const PeerHello& peer);
  // Stops a founder of a cluster that was never restored, recovered or changed, if a node outside
  // that cluster lists it as a member.
  void check_superseded(const PeerHello& peer);
  // For a recovery: from now on, nodes with the old bootstrap id are another cluster's.
  void renew(Formation formation);
  // Why the peer belongs to another cluster; empty if it does not.
  std::string objection(const PeerHello& peer) const;
  void on_peer_up(const PeerHello& peer);
  void tick();
  // Adopts the formation id and the voting right that group 0 has applied.
  void refresh();
  // A voter with another incarnation than the registered one has lost its disk. Its votes and
  // acknowledgements do not count until a group's configuration names that incarnation.
  void refresh_trust();

  // A founding node may vote before the first entry reaches it, if the candidate names its
  // incarnation.
  void vouch(Output& out) const;
  // The identity reaches the disk with the first vote at the latest.
  void persist(store::Batch& batch);

 private:
  Origin origin() const;
  bool has_other_origin(const PeerHello& peer) const;
  bool is_left_out(NodeId node) const;
  void set_vote(bool may_vote);

  Runtime& runtime_;
  Membership& membership_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  Formation formation_;
  bool may_vote_ = runtime_.options().may_vote;
  Timer forming_{runtime_.timers()};  // when the first node stands for election again
  bool identity_due_ = false;         // not on disk yet
  bool formation_due_ = false;
};

}  // namespace kvorum::node
