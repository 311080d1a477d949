#include "node/dispatch/key_spread.h"

#include <cstdint>

#include "base/checksum.h"
#include "base/codec.h"
#include "base/mutant.h"
#include "commands/arguments.h"
#include "kv/commands/opcodes.h"
#include "kv/machine/evaluation/effects.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "model/slot_filter.h"
#include "node/base/session/transaction.h"

namespace kvorum::node {
namespace {

bool names_parents(const Keyspace& keyspace, const Command& command) {
  return finds_keys(command) && keyspace.had(first_in_reach(command));
}

}  // namespace

Result<KeySpread> spread_of(const Keyspace& keyspace, const Command& command) {
  if (command.op == Op::kScan) {
    const auto slot = static_cast<std::uint64_t>(command.number) >> kCursorSlotShift;
    if (slot >= kSlotCount) {
      return fail(ErrorCode::kInvalidCursor);
    }
    return KeySpread{Slot(static_cast<std::uint16_t>(slot))};
  }
  if (is_once(command.op)) {
    return spread_of(keyspace, decoded(command.args[0]));
  }
  KeySpread spread;
  const auto add = [&](Slot slot) {
    spread.crosses = spread.crosses || (spread.slot && keyspace.partition_of(*spread.slot) !=
                                                           keyspace.partition_of(slot));
    spread.slot = spread.slot.value_or(slot);
  };
  each_key(command, [&](ByteView key) { add(slot_of(key)); });
  if (is_transaction(command.op) && keyspace.partitions > 1 && !spread.crosses) {
    spread.crosses = !each_command(command, [&](const Command& part) {
      if (!covers_everything(part.op) && part.op != Op::kScan) {
        return true;
      }
      const auto slot = slot_filter_of(part);
      add(slot.value_or(Slot()));
      return slot && !spread.crosses;
    });
  }
  return spread;
}

bool is_keyless_script(const Command& command) {
  return is_once(command.op) ? is_keyless_script(decoded(command.args[0]))
                             : kv::holds_script(command) && !slot_of_any_key(command) &&
                                   !kv::any_command(command, [](const Command& part) {
                                     return slot_filter_of(part).has_value();
                                   });
}

bool has_former_layout(const Keyspace& keyspace, const Command& command) {
  return !keyspace.former_layouts.empty() && !KVORUM_MUTANT(kSplitFormerLayout) &&
         kv::any_command(command, [&](const Command& one) { return names_parents(keyspace, one); });
}

Bytes in_present_layout(const Keyspace& keyspace, ByteView commands) {
  Bytes out;
  Command command;
  for (Reader reader(commands); !reader.rest().empty() && decode(reader, command);) {
    Bytes nested;
    if (is_once(command.op) || is_transaction(command.op)) {
      auto& argument = command.args[is_once(command.op) ? 0 : 1];
      nested = in_present_layout(keyspace, argument);
      argument = nested;
    } else if (names_parents(keyspace, command)) {
      command.number2 = reach_of(keyspace, draw_in_reach(command));
    }
    encode(command, out);
  }
  return out;
}

}  // namespace kvorum::node
