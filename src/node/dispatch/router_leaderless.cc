// Which request serves a command of a leaderless keyspace.
#include <memory>
#include <optional>
#include <utility>

#include "base/checksum.h"
#include "model/keys.h"
#include "node/dispatch/router.h"
#include "node/replication/leaderless/leaderless_reply.h"
#include "node/replication/leaderless/merge_commands.h"
#include "node/replication/query/listing.h"

namespace kvorum::node {
namespace {

// Whether any one replica of each partition is not enough for a leaderless command.
bool needs_listing(const Keyspace& keyspace, const Command& command, const Terms& terms) {
  const bool has_guarantee =
      terms.met.r > 1 || terms.in_session || share_in(terms) != Share::kCount;
  return is_listing(command.op) &&
         (command.op != Op::kScan || scan_ordinal(command) < keyspace.partitions) &&
         (command.op == Op::kRange || (has_guarantee && !KVORUM_MUTANT(kListOneReplica)));
}

}  // namespace

Result<RequestPtr> Router::route_leaderless(const Session& session, const Keyspace& keyspace,
                                            const Command& command, Terms& terms,
                                            const Wrappers& around,
                                            std::unique_ptr<KeyLevels> mixed) const {
  terms.merges = keyspace.conflict == Conflict::kMerge;
  auto needed = terms.merges
                    ? check_merge(command, merge_features(keyspace))
                    : check_leaderless(command).transform([] { return MergeFeatures::kBasic; });
  if (!needed) {
    return std::unexpected(std::move(needed.error()));
  }
  if (*needed != MergeFeatures::kBasic) {
    terms.decides_locally = *needed == MergeFeatures::kLocalConditions;
    terms.has_blocks =
        is_transaction(command.op) || is_script(command) || is_script_lookup(command);
    if (command.op == Op::kLoadScript ? deps_.scripts.cache.prepare_load(command.args[0])
                                      : changes_scripts(command.op)) {
      terms.met = Level{};
      terms.partition = keyspace.first_partition;
      return make_script_change(session, command, terms);
    }
  }
  if (auto sure = deps_.fencing.check_doubt(); !sure && command.op != Op::kFlush) {
    return std::unexpected(std::move(sure.error()));
  }
  if (around.context && terms.merges) {
    return fail(ErrorCode::kRefused,
                "with conflict=merge, a write replaces what its replica has seen: instead of "
                "KV.CONTEXT, use the level session");
  }
  if (around.context && command.op != Op::kSet &&
      (command.op != Op::kDel || command.args.size() != 1)) {
    return fail(ErrorCode::kGeneric, "KV.CONTEXT applies only to SET, or to DEL of one key");
  }
  if (around.context && !around.context->belongs_to(keyspace.id, command.args[0])) {
    return fail(ErrorCode::kGeneric,
                "the context belongs to another key: read this key, and send that reply's context");
  }
  if (command.op == Op::kFlush) {
    return deps_.keyspaces.make_flush(keyspace, command.number != 0, terms);
  }
  if (needs_listing(keyspace, command, terms)) {
    return std::make_unique<Listing>(deps_.scatter_reads, deps_.operations, terms);
  }
  std::optional<PartitionId> first;  // of several keys the first one's, which a receipt tells of
  each_key(command,
           [&](ByteView key) { first = first ? first : keyspace.partition_of(slot_of(key)); });
  terms.partition = first.value_or(keyspace.first_partition);
  if ((!first && !terms.has_blocks) || command.op == Op::kSearch) {
    const auto inspection = around.asks_for_own_replicas() || session.door == Door::kCluster
                                ? ScatterRead::Inspection::kOwnIfAny
                                : ScatterRead::Inspection::kAll;
    return std::make_unique<ScatterRead>(deps_.scatter_reads, terms, inspection);
  }
  auto made = make_pooled<LeaderlessOperation>(
      pool(), deps_.operations, terms, is_write(command.op),
      around.context.transform([](const auto& sent) { return sent.versions; }), std::move(mixed));
  each_key(command, [&](ByteView key) { static_cast<LeaderlessOperation&>(*made).add_key(key); });
  return made;
}

}  // namespace kvorum::node
