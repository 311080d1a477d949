// Transactions: conditions, then commands, at one place of the log.
#include "model/transaction.h"

#include "base/mutant.h"
#include "base/work_containers.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "kv/machine/state.h"

namespace kvorum::kv {

bool conditions_hold(const Command& transaction, const Table& table) {
  const bool stayed_absent = each_absent_key(transaction, [&table](ByteView key, Index watched_at) {
    return !table.deletions().may_be_deleted_after(KeyRef(key).hash, watched_at);
  });
  return stayed_absent && each_condition(transaction, [&table](ByteView key, Version version) {
           const auto* row = table.find(key);
           // An evaluation cannot know the feed's version.
           return ((row != nullptr ? row->version() : Version()) == version &&
                   !table.is_feed(key)) ||
                  KVORUM_MUTANT(kLoseCondition);
         });
}

void free_deleted(Table& table) {
  constexpr std::int64_t kChunksPerStep = 64;
  while (table.free_some(kChunksPerStep)) {
    work::charge(kChunksPerStep * work::kLookupNs);
  }
}

bool may_transact(const Command& transaction) {
  std::int64_t count = 0;
  const bool whole = each_command(transaction, [&](const Command& command) {
    work::charge(work::kElementNs);
    ++count;
    switch (command.op) {
      case Op::kCatalogScript:
      case Op::kCatalogLibrary:
      case Op::kCatalogRemove:
      case Op::kCatalogRestore:
      case Op::kCatalogFence:
      case Op::kLoadScript:
      case Op::kForgetScripts:
      case Op::kLoadLibrary:
      case Op::kDropLibraries:
      case Op::kCreateFeed:
      case Op::kDropFeed:
      case Op::kOnce:
      case Op::kUserClient:
      case Op::kUserOnce:
      case Op::kOpenClient:
      case Op::kCloseClient:
      case Op::kExec:
      case Op::kExecWatched:
      case Op::kExecRead:
      case Op::kEffects:
        return false;
      default:
        return well_formed(command) && (!is_write(command.op) || transaction.op != Op::kExecRead);
    }
  });
  return whole && count == transaction.number;
}

void Machine::State::transact(const Command& transaction, Place place) {
  if (!may_transact(transaction)) {
    return place.reply.error({ErrorCode::kGeneric, "malformed command"});
  }
  if (transaction.op == Op::kExecWatched) {
    table.deletions().start_tracking();
  }
  if (!conditions_hold(transaction, table)) {
    return place.reply.nil_array();
  }
  std::optional<MemoryScope> memory;
  if (MemoryScope::applies(transaction, table) &&
      !memory.emplace(transaction, table, place.reply).admit(scripts)) {
    return;
  }
  place.reply.array(static_cast<std::size_t>(transaction.number));
  std::int64_t done = 0;
  each_command(transaction, [&](const Command& command) {
    if (KVORUM_MUTANT(kHalfTransaction) && 2 * done++ >= transaction.number) {
      place.reply.status("OK");
      return true;
    }
    work::charge(work::kKeyChangeNs);
    free_deleted(table);
    execute(command, KeyRef(command.args.empty() ? ByteView() : command.args[0]), place);
    return true;
  });
}

void read_transaction(const Command& transaction, const ReadStep& step) {
  if (!may_transact(transaction)) {
    return step.reply.error({ErrorCode::kGeneric, "malformed command"});
  }
  if (!conditions_hold(transaction, step.table)) {
    return step.reply.nil_array();
  }
  step.reply.array(static_cast<std::size_t>(transaction.number));
  each_command(transaction, [&step](const Command& command) {
    work::charge(work::kLookupNs);
    read(command, step);
    return true;
  });
}

}  // namespace kvorum::kv
