// KV.REPAIR and KV.FAULT CORRUPT. Both act on the replica of the node that receives them.
#pragma once

#include <span>

#include "base/ids.h"
#include "model/reply.h"

namespace kvorum::node {

class GroupDirectory;
class Partitions;

// KV.REPAIR KEEP partition, KV.REPAIR DISCARD partition, or KV.FAULT CORRUPT partition key [SILENT]
void integrity_command(std::span<const ByteView> args, const Partitions& all,
                       const GroupDirectory& groups, ReplyWriter& reply);

}  // namespace kvorum::node
