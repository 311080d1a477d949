// Which of a command's arguments are keys.
#pragma once

#include <cstddef>

#include "model/calls.h"
#include "model/command.h"
#include "model/keyspace.h"
#include "model/transaction.h"

namespace kvorum {

// Calls visit(key) for each key of a data command: none for kKeys, kScan, kDbSize, kRandomKey,
// kFlush, kDump, kDigest.
template <class Visit>
void each_key(const Command& command, Visit visit) {
  std::size_t step = 1, end = 1;
  switch (command.op) {
    case Op::kMSet:
    case Op::kMSetNx:
      step = 2;
      end = command.args.size();
      break;
    case Op::kDel:
    case Op::kMGet:
    case Op::kExists:
    case Op::kWatch:
      end = command.args.size();
      break;
    case Op::kKeys:
    case Op::kScan:
    case Op::kDbSize:
    case Op::kRandomKey:
    case Op::kFlush:
    case Op::kDump:
    case Op::kDigest:
    case Op::kNoop:
    case Op::kOpenClient:
    case Op::kCloseClient:
    case Op::kOnce:
    case Op::kUserClient:
    case Op::kUserOnce:
    case Op::kSay:
    case Op::kRefuse:
    case Op::kLoadScript:
    case Op::kForgetScripts:
    case Op::kKnowsScripts:
    case Op::kLoadLibrary:
    case Op::kDropLibraries:
    case Op::kLibraries:
      return;
    case Op::kCall:
    case Op::kAsk:
      return each_call_key(command, visit);
    case Op::kExec:
    case Op::kExecWatched:
    case Op::kExecRead:
      each_condition(command, [&](ByteView key, Version) { return visit(key), true; });
      each_command(command, [&](const Command& inner) { return each_key(inner, visit), true; });
      return;
    default:
      break;
  }
  for (std::size_t i = 0; i < end && i < command.args.size(); i += step) {
    visit(command.args[i]);
  }
}

// What number2 of a command that finds keys has: where its keyspace lies, so that it finds none of
// another partition, and a draw.
inline std::int64_t reach_of(const Keyspace& keyspace, std::uint64_t draw) {
  return static_cast<std::int64_t>(keyspace.first_partition.value() |
                                   std::uint64_t{keyspace.partitions} << 32 | draw << 48);
}
inline std::uint32_t partitions_in_reach(const Command& command) {
  return static_cast<std::uint32_t>(command.number2 >> 32 & 0xffff);
}
inline bool reaches(const Command& command, PartitionId here, Slot slot) {
  const PartitionId first(static_cast<std::uint32_t>(command.number2));
  const auto partitions = partitions_in_reach(command);
  return partitions <= 1 || partition_at(first, partitions, slot) == here;
}

// As finds_keys(), of what may hold other commands, too.
inline bool holds_finder(const Command& command) {
  if (is_once(command.op)) {
    Reader reader(command.args[0]);
    Command inner;
    return decode(reader, inner) && !is_once(inner.op) && holds_finder(inner);
  }
  return is_transaction(command.op) && is_write(command.op)
             ? !each_command(command, [](const Command& inner) { return !finds_keys(inner); })
             : finds_keys(command);
}

}  // namespace kvorum
