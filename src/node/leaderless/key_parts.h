// Divides MSET, MGET, DEL and EXISTS into one command for each key, and combines their replies.
#pragma once

#include <cstddef>
#include <span>

#include "base/bytes.h"
#include "model/command.h"
#include "model/reply.h"
#include "node/leaderless/merge_commands.h"

namespace kvorum::node {

inline bool is_divisible(Op op) {
  return op == Op::kMSet || op == Op::kMGet || op == Op::kDel || op == Op::kExists;
}

// The part of such a command that concerns one key. `value` is for MSET.
inline Command part_for_key(Op op, ByteView key, ByteView value) {
  return op == Op::kMSet ? Command{.op = Op::kSet, .args = {key, value}}
                         : Command{.op = op == Op::kMGet ? Op::kGet : op, .args = {key}};
}

// Calls visit(key, part) for each key of a command that has an action.
template <class Visit>
void each_key_part(const Command& command, Visit visit) {
  if (!is_divisible(command.op)) {
    return visit(key_of(command), command);
  }
  const std::size_t step = command.op == Op::kMSet ? 2 : 1;
  for (std::size_t i = 0; i + step <= command.args.size(); i += step) {
    visit(command.args[i], part_for_key(command.op, command.args[i], command.args[i + step - 1]));
  }
}

// These take recorded replies, which may come from another node.
void reply_from_replica(ByteView recorded, ReplyWriter& reply);
void reply_from_parts(Op op, std::span<const ByteView> parts, ReplyWriter& reply);

}  // namespace kvorum::node
