#include "node/dispatch/router.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/checksum.h"
#include "kv/legacy/rules.h"
#include "model/keys.h"
#include "model/level.h"
#include "model/meta.h"
#include "model/partitions.h"
#include "model/transaction.h"
#include "node/commands/arguments.h"
#include "node/dispatch/function_stats.h"
#include "node/leaderless/leaderless.h"
#include "node/leaderless/leaderless_reply.h"
#include "node/leaderless/merge_commands.h"
#include "node/leaderless/node_scripts.h"
#include "node/query/listing.h"
#include "node/session/walk.h"

namespace kvorum::node {
namespace {

bool is_plain_call(const Command& command) {
  constexpr auto kSpecial =
      cmd::kBlocking | cmd::kRunsScript | cmd::kUndeclaredKeys | cmd::kAllPartitions;
  return cmd::is_call(command.op) && !command.args.empty() &&
         (cmd::spec_of(command).flags & kSpecial) == 0;
}

}  // namespace

Result<PartitionId> partition_for(const Keyspace& keyspace, const Command& command,
                                  std::span<const PartitionId> only) {
  if (command.op == Op::kScan) {
    const auto slot = static_cast<std::uint64_t>(command.number) >> kCursorSlotShift;
    if (slot >= kSlotCount) {
      return fail(ErrorCode::kInvalidCursor);
    }
    return keyspace.partition_of(Slot(static_cast<std::uint16_t>(slot)));
  }
  if (keyspace.partitions == 1) {
    return keyspace.first_partition;
  }
  Command inner;
  const bool numbered = is_once(command.op);
  if (numbered) {
    inner = decoded(command.args[0]);
  }
  std::optional<PartitionId> partition;
  bool crossed = false;
  const auto& keyed = numbered ? inner : command;
  each_key(keyed, [&](ByteView key) {
    const auto at = keyspace.partition_of(slot_of(key));
    crossed = crossed || (partition && *partition != at);
    partition = at;
  });
  if (is_transaction(keyed.op)) {
    crossed = crossed || !each_command(keyed, [](const Command& part) {
                return !covers_everything(part.op) && part.op != Op::kScan;
              });
  }
  if (crossed) {
    return fail(ErrorCode::kCrossSlot);
  }
  return partition.value_or(only.empty() ? keyspace.first_partition : only.front());
}

bool covers_everything(Op op) {
  return cmd::spec_of(op).has(cmd::kAllPartitions) || opens_or_closes_client(op);
}

inline Result<void> Router::check_room(const Keyspace& keyspace, const Command& command) const {
  if (is_write(command.op) && !deps_.disk.accepts(command)) {
    return fail(ErrorCode::kDiskFull);
  }
  if (is_write(command.op) && !deps_.key_limit.accepts(keyspace, command)) {
    return tl::unexpected(deps_.key_limit.refusal());
  }
  return {};
}

Result<RequestPtr> Router::route(const Session& session, const Command& command, Wrappers&& around,
                                 std::span<const PartitionId> only) const {
  if (command.op == Op::kKillScript) {
    return std::make_unique<ScriptKill>(deps_.script_kills);
  }
  if (command.op == Op::kLibraries && session.queue.empty() && !around.receipt &&
      static_cast<LibraryReport>(command.number) == LibraryReport::kStats) {
    const auto& node = deps_.script_kills;
    if (auto report = report_running_function(node.sessions, node.partitions)) {
      return report;
    }
  }
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr) {
    return tl::unexpected(deps_.keyspaces.missing());
  }
  if (const auto& group0 = deps_.ordered_writes.partitions.group0(); !group0.serves()) {
    return tl::unexpected(Quarantine::refusal(group0));
  }
  const bool write = is_write(command.op);
  Terms terms;
  terms.with_receipt = around.receipt;
  std::unique_ptr<KeyLevels> mixed;
  if (auto chosen =
          around.listing && keyspace->leaderless()
              ? deps_.levels.choose_for_listing(session, *keyspace, command, around.level, terms)
              : deps_.levels.choose(session, *keyspace, command, around.level, terms, mixed);
      !chosen) {
    deps_.levels.count_refusal(class_of(terms.asked.value_or(Level{}), write));
    return tl::unexpected(std::move(chosen.error()));
  }
  if (around.context && !keyspace->leaderless()) {
    return fail(ErrorCode::kGeneric, "KV.CONTEXT is for leaderless keyspaces");
  }
  if (!keyspace->leaderless()) {
    return route_at_level(session, *keyspace, command, terms, only);
  }
  if (auto fits = check_room(*keyspace, command); !fits) {
    return tl::unexpected(std::move(fits.error()));
  }
  return route_leaderless(*keyspace, command, terms, std::move(around), std::move(mixed));
}

Result<RequestPtr> Router::route_at_level(const Session& session, const Keyspace& keyspace,
                                          const Command& command, Terms& terms,
                                          std::span<const PartitionId> only) const {
  std::vector<PartitionId> local;
  if (ForwardRouter::applies(session, keyspace) ||
      (command.op == Op::kFlush && command.number != 0)) {
    terms.met = command.op == Op::kWatch ? Level{} : terms.met;
    if (auto forwarded = deps_.forwarding.route(session, keyspace, command, terms, local);
        !forwarded || *forwarded != nullptr) {
      return forwarded;
    }
    only = local;
  }
  if (auto fits = check_room(keyspace, command); !fits) {
    return tl::unexpected(std::move(fits.error()));
  }
  return route_ordered(keyspace, command, terms, only);
}

Result<RequestPtr> Router::route_in(const Session& session, const Keyspace& keyspace,
                                    const Command& command, const Terms& terms) const {
  if (ForwardRouter::applies(session, keyspace)) {
    if (auto forwarded = deps_.forwarding.route_in(session, keyspace, command, terms);
        !forwarded || *forwarded != nullptr) {
      return forwarded;
    }
  }
  return route_here(keyspace, command, terms);
}

Result<RequestPtr> Router::route_here(const Keyspace& keyspace, const Command& command,
                                      Terms terms) const {
  if (auto fits = check_room(keyspace, command); !fits) {
    return tl::unexpected(std::move(fits.error()));
  }
  const PartitionId only[] = {terms.partition};
  return route_ordered(keyspace, command, terms, only);
}

RequestPtr Router::route_plain(const Session& session, const Command& command) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr || keyspace->leaderless()) {
    return nullptr;
  }
  Terms terms;
  terms.partition = keyspace->partitions == 1 ? keyspace->first_partition
                                              : keyspace->partition_of(slot_of(command.args[0]));
  return deps_.levels.choose_plain(session, *keyspace, command.args[0], is_write(command.op), terms)
             ? make_plain(session, *keyspace, command, terms)
             : nullptr;
}

bool Router::choose_for_any_keys(const Session& session, const Command& command,
                                 Terms& terms) const {
  const auto* keyspace = is_plain_call(command) ? deps_.keyspaces.of(session) : nullptr;
  if (keyspace == nullptr || keyspace->leaderless() || keyspace->partitions > 1 ||
      !keyspace->prefixes.empty()) {
    return false;
  }
  terms.partition = keyspace->first_partition;
  return deps_.levels.choose_plain(session, *keyspace, {}, is_write(command.op), terms);
}

RequestPtr Router::route_with(const Terms& terms, const Session& session,
                              const Command& command) const {
  return make_plain(session, *deps_.keyspaces.of(session), command, terms);
}

inline RequestPtr Router::make_plain(const Session& session, const Keyspace& keyspace,
                                     const Command& command, const Terms& terms) const {
  const bool write = is_write(command.op);
  const auto& partitions = deps_.ordered_writes.partitions;
  if (partitions.group0().integrity().quarantined()) {
    return nullptr;
  }
  if (ForwardRouter::applies(session, keyspace) &&
      deps_.forwarding.uses_lane(session, keyspace, terms.partition)) [[unlikely]] {
    return deps_.forwarding.route_in(session, keyspace, command, terms).value_or(nullptr);
  }
  auto* const target = partitions.find(terms.partition);
  if (target == nullptr || !target->serves() ||
      (write && (!deps_.disk.accepts(command) || !deps_.key_limit.accepts(keyspace, command)))) {
    return nullptr;
  }
  if (write) {
    return make_pooled<OrderedWrite>(pool(), deps_.ordered_writes, terms, *target);
  }
  return make_pooled<OrderedRead>(pool(), deps_.ordered_reads, terms, *target);
}

Result<RequestPtr> Router::route_to(std::optional<Slot> slot, const Session& session,
                                    const Command& command, bool with_receipt) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr) {
    return tl::unexpected(deps_.keyspaces.missing());
  }
  Terms terms;
  terms.met = Level{.kind = LevelKind::kLinearizable};
  terms.partition = slot ? keyspace->partition_of(*slot) : keyspace->first_partition;
  terms.with_receipt = with_receipt;
  return deps_.quarantine.check(kMetaPartition).and_then([&] {
    return route_in(session, *keyspace, command, terms);
  });
}

Result<RequestPtr> Router::route_ordered(const Keyspace& keyspace, const Command& command,
                                         Terms& terms, std::span<const PartitionId> only) const {
  if (command.op == Op::kWatch) {
    return deps_.quarantine.replicas(keyspace, only)
        .map([&](PartitionScope&& covered) -> RequestPtr {
          terms.met = Level{};
          terms.partition = covered.all().front()->id();
          return std::make_unique<WatchRequest>(deps_.ordered_reads, terms, std::move(covered));
        });
  }
  const auto partition = partition_for(keyspace, command, only);
  if (!partition) {
    return tl::unexpected(partition.error());
  }
  terms.partition = *partition;
  const bool all_databases = command.op == Op::kFlush && command.number != 0;
  const bool everywhere = covers_everything(command.op) &&
                          (keyspace.partitions > 1 || is_walk(command.op) || all_databases);
  if (command.op == Op::kSearch) {
    return std::make_unique<ScatterRead>(deps_.scatter_reads, terms);
  }
  const auto target = deps_.quarantine.replica(*partition);
  auto covered = everywhere ? deps_.quarantine.replicas(keyspace, only) : PartitionScope();
  if (changes_scripts(command.op) && !kv::legacy::ignores_script_catalog(command) &&
      (keyspace.is_placed() || (target && covered))) {
    return std::make_unique<ScriptChange>(deps_.script_changes, terms);
  }
  if (!target || !covered) {
    return tl::unexpected(target ? covered.error() : target.error());
  }
  if (may_block(command)) {
    auto request = BlockingRequest::make(deps_.blocking, terms, **target, command);
    if (!request || *request != nullptr) {
      return request;
    }
  }
  if (!is_write(command.op)) {
    return make_pooled<OrderedRead>(pool(), deps_.ordered_reads, terms, **target,
                                    std::move(*covered));
  }

  using Scope = OrderedWrite::Scope;
  const auto scope = all_databases ? Scope::kAllDatabases
                     : everywhere  ? Scope::kKeyspace
                                   : Scope::kPartition;
  return make_pooled<OrderedWrite>(pool(), deps_.ordered_writes, terms, **target, scope,
                                   std::move(*covered));
}

Result<RequestPtr> Router::route_leaderless(const Keyspace& keyspace, const Command& command,
                                            Terms& terms, Wrappers&& around,
                                            std::unique_ptr<KeyLevels> mixed) const {
  terms.merges = keyspace.conflict == Conflict::kMerge;
  auto needed = terms.merges
                    ? check_merge(command, merge_features(keyspace, deps_.operations.version))
                    : check_leaderless(command).map([] { return MergeFeatures::kBasic; });
  if (!needed) {
    return tl::unexpected(std::move(needed.error()));
  }
  if (*needed != MergeFeatures::kBasic) {
    terms.decides_locally = *needed == MergeFeatures::kLocalConditions;
    terms.has_blocks =
        is_transaction(command.op) || is_script(command) || is_script_lookup(command);
    if (command.op == Op::kLoadScript ? deps_.operations.scripts.prepare_load(command.args[0])
                                      : changes_scripts(command.op)) {
      terms.met = Level{};
      terms.partition = keyspace.first_partition;
      return std::make_unique<ScriptChange>(deps_.script_changes, terms);
    }
  }
  if (auto sure = deps_.fencing.check_doubt(); !sure && command.op != Op::kFlush) {
    return tl::unexpected(std::move(sure.error()));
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
  if (command.op == Op::kFlush) {
    return deps_.keyspaces.make_flush(keyspace, command.number != 0, terms);
  }
  if (around.listing && scan_ordinal(command) < keyspace.partitions) {
    return std::make_unique<Listing>(deps_.scatter_reads, deps_.operations, terms);
  }
  std::optional<PartitionId> first;  // of several keys the first one's, which a receipt tells of
  each_key(command,
           [&](ByteView key) { first = first ? first : keyspace.partition_of(slot_of(key)); });
  terms.partition = first.value_or(keyspace.first_partition);
  if ((!first && !terms.has_blocks) || command.op == Op::kSearch) {
    return std::make_unique<ScatterRead>(deps_.scatter_reads, terms);
  }
  return make_pooled<LeaderlessOperation>(pool(), deps_.operations, terms, is_write(command.op),
                                          std::move(around.context), std::move(mixed));
}

}  // namespace kvorum::node
