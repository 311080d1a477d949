#include "node/admission/once_room.h"

#include "base/check.h"
#include "model/partitions.h"
#include "node/ordered/partition.h"
#include "node/resources/memory_plan.h"

namespace kvorum::node {
namespace {

// Its next log entry closes them all.
bool has_only_idle_clients(const Partition& partition, const Runtime& runtime) {
  return partition.machine().log_time() + runtime.options().kv.client_idle_ms <
         partition.clock().at(runtime.now().mono);
}

}  // namespace

Result<void> admit_once_client(const Runtime& runtime, const Partitions& partitions,
                               const Keyspace& keyspace, const Command& open) {
  CHECK(opens_or_closes_client(open.op) && !closes_client(open), "the command opens no client");
  std::size_t bytes = 0;
  for (const auto id : partitions_of(keyspace)) {
    const auto* const partition = partitions.find(id);
    if (partition == nullptr || has_only_idle_clients(*partition, runtime)) {
      continue;
    }
    if (partition->machine().has_once_client(ClientId(static_cast<std::uint64_t>(open.number)))) {
      return {};
    }
    bytes += partition->machine().once_bytes();
  }
  if (bytes < once_reply_limit(runtime.options().memory_budget)) {
    return {};
  }
  return fail(ErrorCode::kOom,
              "the stored KV.ONCE replies of keyspace '{}' take {} bytes on node {}; close unused "
              "client ids with KV.ONCE CLOSE",
              keyspace.name, bytes, runtime.self().value());
}

}  // namespace kvorum::node
