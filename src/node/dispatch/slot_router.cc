#include "node/dispatch/slot_router.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "base/mutant.h"
#include "model/keys.h"
#include "model/partitions.h"
#include "node/session/combined_reply.h"
#include "node/session/immediate.h"

namespace kvorum::node {
namespace {

bool is_sent_to_every_master(Op op) {
  return (op == Op::kScan && !KVORUM_MUTANT(kUnscopedScan)) ||
         (op == Op::kDbSize && !KVORUM_MUTANT(kDoubledCount)) || op == Op::kKeys ||
         op == Op::kRandomKey || op == Op::kFlush;
}

// Moves the cursor past the partitions of other nodes. Returns false if that ends the scan.
bool skip_to_owned(const Keyspace& keyspace, const std::vector<PartitionId>& owned, Command& scan) {
  const auto slot = static_cast<std::uint64_t>(scan.number) >> kCursorSlotShift;
  if (slot >= kSlotCount) {
    return true;  // Router refuses it
  }
  const auto at = keyspace.partition_of(Slot(static_cast<std::uint16_t>(slot)));
  const auto next = std::ranges::lower_bound(owned, at);
  if (next != owned.end() && *next != at) {
    scan.number = std::int64_t{first_slot(keyspace, *next)} << kCursorSlotShift;
  }
  return next != owned.end();
}

}  // namespace

Result<RequestPtr> SlotRouter::route(const Session& session, Command& command,
                                     Wrappers&& around) const {
  if (command.op == Op::kFlush) {
    command.number = 0;  // the port has one database, so FLUSHALL is FLUSHDB
  }
  const auto has_keys = is_once(command.op) ? check_keys(session, decoded(command.args[0]))
                                            : check_keys(session, command);
  if (!has_keys) {
    return tl::unexpected(has_keys.error());
  }
  if (port_.slots().is_placed() &&
      (command.op == Op::kWatch || (!*has_keys && !is_sent_to_every_master(command.op)))) {
    return route_placed(session, command, std::move(around));
  }
  // A KV.ONCE write without keys stays in the first partition, where all its attempts meet.
  const bool uses_owned =
      !*has_keys && port_.slots().is_sharded() &&
      (is_sent_to_every_master(command.op) || is_script(command) || is_transaction(command.op));
  return uses_owned ? route_to_owned(session, command, std::move(around))
                    : router_.route(session, command, std::move(around));
}

Result<void> SlotRouter::check_queued(Session& session, Args args) const {
  const auto parsed = parse(unwrapped(args), {.value_bytes = kMaxValueBytes});
  if (!parsed || parsed->handler != Handler::kData) {
    return {};
  }
  const auto checked = check_keys(session, parsed->command);
  if (!checked && checked.error().code == ErrorCode::kMoved) {
    session.transaction.redirect = std::make_unique<Error>(checked.error());
  }
  return checked.map([](bool) {});
}

Result<bool> SlotRouter::check_keys(const Session& session, const Command& command) const {
  const auto* main = port_.slots().keyspace();
  if (main == nullptr || main->leaderless()) {
    return false;
  }
  std::optional<Slot> first;
  bool crossed = false;
  each_key(command, [&](ByteView key) {
    const auto slot = slot_of(key);
    crossed = crossed || (first && main->partition_of(*first) != main->partition_of(slot));
    first = first.value_or(slot);
  });
  if (crossed) {
    return fail(ErrorCode::kCrossSlot);
  }
  if (!first || (session.client.reads_replicas && !is_write(command.op) &&
                 port_.slots().has_replica(main->partition_of(*first)))) {
    return first.has_value();
  }
  return port_.check_owner(session, *first).map([] { return true; });
}

Result<RequestPtr> SlotRouter::route_to_owned(const Session& session, Command& command,
                                              Wrappers&& around) const {
  const auto owned = port_.slots().owned();
  if (!owned) {
    return tl::unexpected(owned.error());
  }
  if (command.op == Op::kFlush && owned->empty()) {
    return fail(ErrorCode::kReadOnly);
  }
  const bool is_empty = command.op == Op::kScan
                            ? !skip_to_owned(*port_.slots().keyspace(), *owned, command)
                            : owned->empty() && is_sent_to_every_master(command.op);
  return is_empty ? make_empty_result(command.op, around.receipt)
                  : router_.route(session, command, std::move(around), *owned);
}

// For the commands that would otherwise use the first partition, or all.
Result<RequestPtr> SlotRouter::route_placed(const Session& session, Command& command,
                                            Wrappers&& around) const {
  const auto& slots = port_.slots();
  const auto& main = *slots.keyspace();
  std::vector<PartitionId> local;
  if (command.op == Op::kWatch) {
    local = {main.partition_of(slot_of(command.args[0]))};
  } else if (!is_once(command.op)) {
    const auto all = partitions_of(main);
    std::copy_if(all.begin(), all.end(), std::back_inserter(local),
                 std::bind_front(&SlotMap::owns, &slots));
    if (local.empty() || command.op == Op::kDigest || command.op == Op::kDump) {
      local.clear();
      std::copy_if(all.begin(), all.end(), std::back_inserter(local),
                   std::bind_front(&SlotMap::has_replica, &slots));
    }
  }
  if (auto owner = local.empty() && command.op != Op::kKillScript
                       ? port_.check_owner(session, Slot())
                       : Result<void>();
      !owner) {
    return tl::unexpected(std::move(owner.error()));
  }
  return router_.route(session, command, std::move(around), local);
}

RequestPtr SlotRouter::make_empty_result(Op op, bool with_receipt) const {
  return std::make_unique<LocalReply>(sessions_, [this, op, with_receipt](ReplyWriter& reply) {
    if (with_receipt) {
      reply.array(2);
    }
    if (op == Op::kScan) {
      reply.array(2);
      reply.bulk("0");
      reply.array(0);
    } else {
      combine_replies(op, {}, reply);
    }
    if (with_receipt) {
      sessions_.reply_receipt({}, reply);
    }
  });
}

}  // namespace kvorum::node
