#include "node/dispatch/key_limit.h"

#include "base/ascii.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/transaction.h"
#include "node/commands/arguments.h"
#include "node/ordered/partition.h"

namespace kvorum::node {

// A script is judged by the keys that it declares.
bool KeyLimit::may_add_key(const Keyspace& keyspace, const Command& command) const {
  if (is_once(command.op)) {
    return may_add_key(keyspace, decoded(command.args[0]));
  }
  if (is_transaction(command.op)) {
    return !each_command(command,
                         [&](const Command& inner) { return !may_add_key(keyspace, inner); });
  }
  const auto& spec = cmd::spec_of(command);
  const bool only_takes =
      spec.behavior.growth == cmd::Growth::kMove || spec.behavior.frees == cmd::Frees::kYes;
  const bool may_grow = (spec.has(cmd::kDenyOom) && !only_takes) ||
                        (spec.name == "xgroup" && same_word(command.args[0], "CREATE"));
  if (!is_write(command.op) || (!may_grow && !is_script(command))) {
    return false;
  }
  bool names_key = false;
  bool lacks_key = false;
  each_key(command, [&](ByteView key) {
    names_key = true;
    lacks_key = lacks_key || !has_key(keyspace, key);
  });
  return lacks_key || (is_script(command) && !names_key);
}

bool KeyLimit::has_key(const Keyspace& keyspace, ByteView key) const {
  const auto id = keyspace.partition_of(slot_of(key));
  if (keyspace.leaderless()) {
    const auto* table = leaderless_.core().table(id);
    return table != nullptr && table->print(key) != 0;
  }
  const auto* partition = partitions_.find(id);
  return partition != nullptr && partition->machine().seems_to_have(key);
}

}  // namespace kvorum::node
