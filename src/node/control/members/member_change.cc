#include "node/control/members/member_change.h"

#include "node/base/cluster/metadata_group.h"

namespace kvorum::node {

Result<void> MemberChange::start(Session& session, const Command&) {
  auto view = observer_.view();
  view.health.broken_links = broken_links(view.up);
  auto table = deps_.metadata.keyspaces();
  store_founders(table, deps_.membership);
  if (auto changed = apply_to(table, view); !changed) {
    return changed;
  }
  check_member_transitions(deps_.metadata.keyspaces().members, table.members);
  const TableUpdate update(deps_.metadata.keyspaces(), table);
  propose(session, update.command(), table.version);
  return {};
}

// The links of a node that has just connected are assumed to work, since reports lag behind.
NodeLinks MemberChange::broken_links(const std::vector<NodeId>& up) const {
  const auto is_known = [this](NodeId node) {
    return node == deps_.runtime.self() ||
           deps_.membership.peers().at(node).up_since + 2 * kProbeOverdue <=
               deps_.runtime.now().mono;
  };
  NodeLinks broken;
  for (const auto a : up) {
    for (const auto b : up) {
      if (a < b && is_known(a) && is_known(b) && !peers_.are_linked(a, b)) {
        broken.emplace(a, b);
      }
    }
  }
  return broken;
}

Result<void> MemberChange::apply_to(KeyspaceTable& table, const ClusterView& view) {
  if (const auto* removal = std::get_if<Removal>(&action_)) {
    return remove_member(table, *removal, view);
  }
  if (const auto* applicant = std::get_if<Applicant>(&action_)) {
    return add_member(table, *applicant, view).transform([this](NodeId id) { added_ = id; });
  }
  return cancel_removal(table, std::get<Cancellation>(action_).node, view);
}

void MemberChange::reply(Session& session) {
  deps_.queries.take(session.id);
  auto& reply = deps_.sessions.reply(session);
  if (!added_) {
    return reply.status("OK");
  }
  reply.array(2);
  reply.integer(added_.value());
  reply.bulk(encode(deps_.metadata.keyspaces().members));
}

}  // namespace kvorum::node
