// Which of a command's arguments are keys.
#pragma once

#include <cstddef>

#include "model/calls.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/transaction.h"

namespace kvorum {

// The general case of each_key().
template <class Visit>
void each_key_by_spec(const Command& command, Visit visit) {
  if (is_transaction(command.op)) {
    each_condition(command, [&](ByteView key, Version) { return visit(key), true; });
    each_command(command,
                 [&](const Command& inner) { return each_key_by_spec(inner, visit), true; });
    return;
  }
  if (command.op == Op::kStore && !command.args.empty()) {
    visit(command.args[0]);
  }
  for (const auto spec : cmd::spec_of(command).keys) {
    if (spec.kind != cmd::KeySpec::Kind::kNone) {
      cmd::visit_keys(spec, key_args(command), visit);
    }
  }
}

// Whether its first argument is its only key.
[[gnu::always_inline]] inline bool has_single_key(const Command& command) {
  if (!cmd::is_call(command.op)) {
    return cmd::kSingleKeyOps[static_cast<std::uint8_t>(command.op)];
  }
  const auto& keys = cmd::spec_of_call(command.number).keys;
  return keys[0].kind == cmd::KeySpec::Kind::kOne && keys[0].position == 1 &&
         keys[1].kind == cmd::KeySpec::Kind::kNone && !command.has(kOfUser);
}

// Calls visit(key) for each key that a data command or a transaction names.
template <class Visit>
inline void each_key(const Command& command, Visit visit) {
  if (!has_single_key(command)) {
    each_key_by_spec(command, visit);
  } else if (!command.args.empty()) {
    visit(command.args[0]);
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
inline PartitionId first_in_reach(const Command& command) {
  return PartitionId(static_cast<std::uint32_t>(command.number2));
}
inline std::uint64_t draw_in_reach(const Command& command) {
  return static_cast<std::uint64_t>(command.number2) >> 48;
}
inline bool reaches(const Command& command, PartitionId here, Slot slot) {
  const auto first = first_in_reach(command);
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
