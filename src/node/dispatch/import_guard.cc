#include "node/dispatch/import_guard.h"

#include "model/calls.h"
#include "model/keys.h"
#include "node/base/cluster/keyspace_change.h"

namespace kvorum::node {
namespace {

bool reaches_imported_keys(const Command& command) {
  switch (command.op) {
    case Op::kScan:
    case Op::kKeys:
    case Op::kRange:
    case Op::kSearch:
    case Op::kDump:
    case Op::kRandomKey:
    case Op::kFlush:
    case Op::kWatch:
      return true;
    default:
      break;
  }
  bool has_keys = false;
  each_key(command, [&has_keys](ByteView) { has_keys = true; });
  return has_keys || is_script(command) || is_transaction(command.op) || is_once(command.op);
}

}  // namespace

Result<void> check_imports(const Session& session, const Command& command, const Keyspace& selected,
                           const KeyspaceTable& table) {
  if (is_closed_by_import(session, selected) && reaches_imported_keys(command)) {
    return std::unexpected(closed_by_import(selected));
  }
  if (command.op == Op::kFlush && command.number != 0) {
    for (const auto& other : table.keyspaces) {
      if (is_closed_by_import(session, other) && flushes_all(selected, other)) {
        return std::unexpected(closed_by_import(other));
      }
    }
  }
  return {};
}

}  // namespace kvorum::node
