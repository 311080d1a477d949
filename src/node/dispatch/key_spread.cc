#include "node/dispatch/key_spread.h"

#include <cstdint>

#include "base/checksum.h"
#include "commands/arguments.h"
#include "kv/commands/opcodes.h"
#include "kv/machine/evaluation/effects.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "model/slot_filter.h"
#include "node/base/session/transaction.h"

namespace kvorum::node {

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

}  // namespace kvorum::node
