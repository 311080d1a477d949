// Divides a command such as MSET into one command for each key, and combines their replies.
#pragma once

#include <cstddef>
#include <span>

#include "base/bytes.h"
#include "model/command.h"
#include "model/commands/table.h"
#include "model/reply.h"
#include "node/replication/leaderless/merge_commands.h"

namespace kvorum::node {

inline bool is_divisible(Op op) { return cmd::spec_of(op).partitioning.single_key != Op::kNoop; }

// The part of such a command that concerns one key. `value` is for a key stride of 2.
inline Command part_for_key(Op op, ByteView key, ByteView value) {
  const auto& rule = cmd::spec_of(op).partitioning;
  return rule.key_stride == 2 ? Command{.op = rule.single_key, .args = {key, value}}
                              : Command{.op = rule.single_key, .args = {key}};
}

// Calls visit(key, part) for each key of a command that has an action.
template <class Visit>
void each_key_part(const Command& command, Visit visit) {
  if (!is_divisible(command.op)) {
    return visit(key_of(command), command);
  }
  const std::size_t step = cmd::spec_of(command.op).partitioning.key_stride;
  for (std::size_t i = 0; i + step <= command.args.size(); i += step) {
    visit(command.args[i], part_for_key(command.op, command.args[i], command.args[i + step - 1]));
  }
}

// These take recorded replies, which may come from another node.
void reply_from_replica(ByteView recorded, ReplyWriter& reply);
void reply_from_parts(Op op, std::span<const ByteView> parts, ReplyWriter& reply);

}  // namespace kvorum::node
