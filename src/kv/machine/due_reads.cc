// Which reads depend on an expiry that the log has not reached.
#include "base/check.h"
#include "kv/commands/opcodes.h"
#include "kv/machine/state.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

bool may_read_any_key(const Command& command) {
  const auto op = command.op;
  return op == Op::kKeys || op == Op::kScan || op == Op::kDbSize || op == Op::kRandomKey ||
         op == Op::kRange || op == Op::kDump || finds_keys(command);
}

bool is_due_by(const Table& table, const Row& row, WallMs now) {
  const auto deadline = table.deadline(row);
  const FieldTtls fields(table.large(row));
  return (deadline && *deadline <= now) || (!fields.empty() && fields.earliest() <= now);
}

}  // namespace

bool Machine::reads_due(const Command& read, WallMs now) const {
  CHECK(!locked_);
  const auto& table = state_->table;
  if (const auto first = table.next_deadline(); !first || *first > now) {
    return false;
  }
  bool is_due = any_command(read, may_read_any_key);
  each_key(read, [&](ByteView key) {
    const auto* const row = is_due ? nullptr : table.find(key);
    is_due = is_due || (row != nullptr && is_due_by(table, *row, now));
  });
  return is_due;
}

}  // namespace kvorum::kv
