// KV.MEMBERS ADD, REMOVE and CANCEL. They reply once group 0 has the change and all reachable nodes
// know it; MemberController carries it out.
#pragma once

#include <utility>
#include <variant>

#include "node/cluster/metadata_change.h"
#include "node/cluster/version_gate.h"
#include "node/members/member_plan.h"
#include "node/members/observer.h"

namespace kvorum::node {

class MemberChange final : public MetadataChange {
 public:
  struct Cancellation {
    NodeId node;
  };
  using Action = std::variant<Applicant, Removal, Cancellation>;

  MemberChange(const Deps& deps, VersionGate& version, const PeerHealth& peers,
               const ClusterObserver& observer, Action action)
      : MetadataChange(deps, kKeyspacesRowKey, {}),
        version_(version),
        peers_(peers),
        observer_(observer),
        action_(std::move(action)) {}

  Result<void> start(Session& session, const Command&) override;
  void on_applied(Session& session) override;
  void reply(Session& session) override;

 private:
  Result<void> apply_to(KeyspaceTable& table, const ClusterView& view);
  NodeLinks broken_links(const std::vector<NodeId>& up) const;
  // Removing the one node that holds the cluster version back raises it first.
  Result<void> raise_version(const Session& session, const ClusterView& view);

  VersionGate& version_;
  const PeerHealth& peers_;
  const ClusterObserver& observer_;
  Action action_;
  bool raises_version_ = false;
  NodeId added_;
};

}  // namespace kvorum::node
