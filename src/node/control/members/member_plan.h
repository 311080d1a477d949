// The changes of the member list, as functions of the keyspace table. Whoever calls one stores the
// result with a compare-and-set.
#pragma once

#include <string>
#include <vector>

#include "base/check.h"
#include "base/error.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/membership.h"
#include "node/control/planning/replica_moves.h"

namespace kvorum::node {

struct Applicant {
  NodeAddress address;
  NodeId id = {};        // 0: the next free one
  std::string via = {};  // the host at which it reached this node
};

struct Removal {
  NodeId node;
  bool force = false;  // accepts the loss of leaderless writes that only a node that is down has
  bool ignores_zones = false;  // accepts that one zone may then hold a majority
};

// Stores the founders and their leaderless placement in the table, unless it has a member list.
void store_founders(KeyspaceTable& table, const Membership& membership);

// Returns the applicant's id. One with the address of a member that is down is that member.
// kBusy: it may succeed later.
Result<NodeId> add_member(KeyspaceTable& table, const Applicant& applicant,
                          const ClusterView& view);
Result<void> remove_member(KeyspaceTable& table, const Removal& removal, const ClusterView& view);
// Makes a leaving node active again; one that is active stays so. Node 0: the one that is leaving.
// kRefused: it is too late.
Result<void> cancel_removal(KeyspaceTable& table, NodeId node, const ClusterView& view);
void set_zone(KeyspaceTable& table, NodeId node, const std::string& zone, const ClusterView& view);
// For a recovery: a handshake may have brought a newer list than any surviving log has. Nodes that
// it has removed stay as lost ones, because the older placements still name them.
void adopt_newer_list(MemberList& list, const MemberList& newer);
// For a recovery, without any check: all other members are lost, and no survivor is leaving.
void keep_survivors(MemberList& list, const std::vector<NodeId>& survivors,
                    const ClusterView& view);

// Takes each member that joins or leaves to its next state, if it is ready for that.
// `overdue`: stopping nodes are no longer waited for.
void advance_members(KeyspaceTable& table, const ClusterView& view, bool overdue);
// CHECKs the rules for any change of the list except a recovery.
void check_member_transitions(const MemberList& before, const MemberList& after);

}  // namespace kvorum::node
