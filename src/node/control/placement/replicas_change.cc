#include "node/control/placement/replicas_change.h"

#include "base/parse.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/version.h"
#include "node/control/members/member_plan.h"
#include "node/control/planning/replica_moves.h"
#include "node/control/planning/zones.h"

namespace kvorum::node {

Result<RequestPtr> ReplicasChange::make(const ClusterModule& cluster,
                                        const ClusterObserver& observer, Args args) {
  if (args.size() != 4) {
    return fail(ErrorCode::kGeneric, "replicas= cannot be combined with other options");
  }
  const auto replicas =
      parse_number<std::size_t>(args[3].substr(args[3].find('=') + 1)).value_or(0);
  if (replicas < kMinPlacedReplicas || replicas > kMaxVoters) {
    return fail(ErrorCode::kGeneric, "replicas must be between {} and {}", kMinPlacedReplicas,
                kMaxVoters);
  }
  return std::make_unique<ReplicasChange>(cluster, observer, args[2], replicas);
}

Result<void> ReplicasChange::start(Session& session, const Command&) {
  const auto& known = deps_.metadata.keyspaces();
  const auto* keyspace = known.find(ByteView(keyspace_));
  if (keyspace == nullptr) {
    return fail(ErrorCode::kNoKeyspace);
  }
  auto table = known;
  store_founders(table, deps_.membership);
  warning_ =
      keyspace->placement.wanted_n == replicas_ ? "" : zone_warning(table.members, replicas_);
  return check_supported(*keyspace)
      .and_then([&] { return set_replicas(table, keyspace->id, replicas_, observer_.view()); })
      .transform([&] {
        const TableUpdate update(known, table);
        propose(session, update.command(), table.version);
      });
}

Result<void> ReplicasChange::check_supported(const Keyspace& keyspace) const {
  if (keyspace.leaderless()) {
    return fail(ErrorCode::kGeneric, "replicas= is for ordered keyspaces; a leaderless one has n=");
  }
  return {};
}

void ReplicasChange::reply(Session& session) {
  deps_.queries.take(session.id);
  deps_.sessions.reply(session).status(warning_.empty() ? "OK" : "OK, but " + warning_);
}

}  // namespace kvorum::node
