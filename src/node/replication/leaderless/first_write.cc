#include "node/replication/leaderless/first_write.h"

#include <algorithm>

#include "model/keyspaces/partitions.h"
#include "node/base/cluster/metadata_group.h"

namespace kvorum::node {
namespace {

bool is_unmarked_fast(const Keyspace* keyspace) {
  return keyspace != nullptr && keyspace->leaderless() &&
         keyspace->use.state != KeyspaceUse::State::kUsed && keyspace->name == kFastKeyspace;
}

}  // namespace

FirstWrite::FirstWrite(Runtime& runtime, ClusterModule& cluster, MetadataGroup& meta,
                       const Leaderless& replica)
    : runtime_(runtime),
      cluster_(cluster),
      meta_(meta),
      replica_(replica),
      gate_(
          runtime, [this] { return awaiting_mark() != nullptr; },
          Error{
              ErrorCode::kNoQuorum,
              "the first write to keyspace 'fast' needs a majority of the nodes; nothing was done"},
          CommandGate::Arrival::kKept) {}

// A node that does not track the use still honors what it reported before a restart, and what the
// others have reported.
const Keyspace* FirstWrite::awaiting_mark() const {
  const auto* const fast = cluster_.metadata.keyspaces().find(kFastKeyspace);
  if (!is_unmarked_fast(fast) || !cluster_.version.allows(kKeyspaceUseSince)) {
    return nullptr;
  }
  return runtime_.options().tracks_fast_use || fast->use != KeyspaceUse() ? fast : nullptr;
}

RequestPtr FirstWrite::hold(const Session& session, const Invocation& call) {
  if (!is_unmarked_fast(cluster_.keyspaces.of(session)) || session.login.user == nullptr) {
    return nullptr;
  }
  const auto [args, spec] = call.innermost();
  if (spec == nullptr || !(spec->has(cmd::kWrite) || spec->has(cmd::kRunsScript)) ||
      spec->has(cmd::kPubSub) || spec->op == Op::kFlush) {
    return nullptr;
  }
  has_seen_write_ = true;
  if (awaiting_mark() == nullptr) {
    return nullptr;
  }
  tick();
  return gate_.hold(call.args());
}

void FirstWrite::tick() {
  const auto* keyspace = awaiting_mark();
  if (keyspace == nullptr || !meta_.raft().leader() || meta_.has_proposals()) {
    return;
  }
  if (has_seen_write_ || has_records(*keyspace)) {
    return propose(*keyspace, {KeyspaceUse::State::kUsed, {}});
  }
  if (keyspace->use.is_unused() || !has_stored_version()) {
    return;
  }
  auto use = keyspace->use;
  const auto has_reported = [&use](NodeId node) { return has_node(use.empty_nodes, node); };
  if (!has_reported(runtime_.self())) {
    use.empty_nodes.push_back(runtime_.self());
    std::ranges::sort(use.empty_nodes);
  }
  if (std::ranges::all_of(cluster_.membership.nodes(), has_reported)) {
    use = {KeyspaceUse::State::kUnused, {}};
  }
  if (use != keyspace->use) {
    propose(*keyspace, use);
  }
}

bool FirstWrite::has_records(const Keyspace& keyspace) const {
  std::size_t records = 0;
  for (const auto id : partitions_of(keyspace)) {
    const auto* table = replica_.core().table(id);
    records += table != nullptr ? table->rows() : 0;
  }
  return records > 0;
}

bool FirstWrite::has_stored_version() {
  if (!version_applied_at_) {
    version_applied_at_ = meta_.machine().applied();
    meta_.request_checkpoint();
  }
  return meta_.durable_applied() >= *version_applied_at_;
}

void FirstWrite::propose(const Keyspace& keyspace, const KeyspaceUse& use) {
  const auto& known = cluster_.metadata.keyspaces();
  auto table = known;
  std::ranges::find(table.keyspaces, keyspace.id, &Keyspace::id)->use = use;
  meta_.propose(TableUpdate(known, table).command(), ConnId());
}

}  // namespace kvorum::node
