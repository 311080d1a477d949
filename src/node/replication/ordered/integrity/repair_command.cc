#include "node/replication/ordered/integrity/repair_command.h"

#include <fmt/format.h>

#include "base/ascii.h"
#include "base/parse.h"
#include "node/base/cluster/forming.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {
namespace {

// Replies with an error if there is none.
Partition* partition_named(ByteView argument, const Partitions& all, const GroupDirectory& groups,
                           ReplyWriter& reply) {
  const auto number = parse_number<std::uint32_t>(argument);
  auto* const found = number ? all.find(PartitionId(*number)) : nullptr;
  if (found == nullptr && number && groups.placement_number(PartitionId(*number)) != 0) {
    reply.error({ErrorCode::kGeneric,
                 fmt::format("this node has no replica of partition {}, which is on {}", *number,
                             name_nodes(groups.holders(PartitionId(*number))))});
  } else if (found == nullptr) {
    reply.error({ErrorCode::kGeneric, "no such ordered partition; KV.STATUS lists them"});
  }
  return found;
}

void repair_command(std::span<const ByteView> args, const Partitions& all,
                    const GroupDirectory& groups, ReplyWriter& reply) {
  const bool keep = same_word(args[1], "KEEP");
  if (!keep && !same_word(args[1], "DISCARD")) {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  if (auto* const partition = partition_named(args[2], all, groups, reply)) {
    auto& integrity = partition->mutable_integrity();
    const auto done = keep ? integrity.keep_this_replica() : integrity.discard_copy();
    done ? reply.status("OK") : reply.error(done.error());
  }
}

void corrupt_command(std::span<const ByteView> args, const Partitions& all,
                     const GroupDirectory& groups, ReplyWriter& reply) {
  const bool silently = args.size() == 5 && same_word(args[4], "SILENT");
  if (args.size() != 4 && !silently) {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  if (auto* const partition = partition_named(args[2], all, groups, reply)) {
    partition->corrupt(args[3], silently)
        ? reply.status("OK")
        : reply.error({ErrorCode::kGeneric, "the key must hold a non-empty string in memory"});
  }
}

}  // namespace

void integrity_command(std::span<const ByteView> args, const Partitions& all,
                       const GroupDirectory& groups, ReplyWriter& reply) {
  same_word(args[0], "KV.FAULT") ? corrupt_command(args, all, groups, reply)
                                 : repair_command(args, all, groups, reply);
}

}  // namespace kvorum::node
