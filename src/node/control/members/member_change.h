// KV.MEMBERS ADD, REMOVE and CANCEL. They reply once group 0 has the change and all reachable nodes
// know it; MemberController carries it out.
#pragma once

#include <utility>
#include <variant>

#include "node/base/cluster/metadata_change.h"
#include "node/control/members/member_plan.h"
#include "node/control/members/observer.h"

namespace kvorum::node {

class MemberChange final : public MetadataChange {
 public:
  struct Cancellation {
    NodeId node;
  };
  using Action = std::variant<Applicant, Removal, Cancellation>;

  MemberChange(const Deps& deps, const PeerHealth& peers, const ClusterObserver& observer,
               Action action)
      : MetadataChange(deps, kKeyspacesRowKey, {}),
        peers_(peers),
        observer_(observer),
        action_(std::move(action)) {}

  Result<void> start(Session& session, const Command&) override;
  void reply(Session& session) override;

 private:
  Result<void> apply_to(KeyspaceTable& table, const ClusterView& view);
  NodeLinks broken_links(const std::vector<NodeId>& up) const;

  const PeerHealth& peers_;
  const ClusterObserver& observer_;
  Action action_;
  NodeId added_;
};

}  // namespace kvorum::node
