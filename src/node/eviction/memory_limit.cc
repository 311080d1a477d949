#include "node/eviction/memory_limit.h"

#include "kv/storage/table.h"
#include "model/meta.h"

namespace kvorum::node {

void MemoryLimit::refresh() {
  std::erase_if(by_partition_,
                [this](const auto& item) { return partitions_.find(item.first) == nullptr; });
  total_ = {};
  in_flight_bytes_ = 0;
  for (const auto& [id, partition] : partitions_) {
    if (id == kMetaPartition) {
      continue;
    }
    auto& usage = by_partition_[id];
    if (!partition->is_locked()) {
      const auto& table = partition->machine().table();
      const auto candidates = policy_.only_volatile ? table.deadlines().size() : table.size();
      usage = {table.logical_bytes(), table.size(),
               policy_.order == EvictionPolicy::Order::kNone ? 0 : candidates};
    }
    in_flight_bytes_ += partition->outbox().bytes();
    total_.bytes += usage.bytes;
    total_.keys += usage.keys;
    total_.candidates += usage.candidates;
  }
  gate_.wake_if_open();
}

void MemoryLimit::on_dispatched(const Command& command) {
  if (bytes_ != 0 && is_write(command.op)) {
    for (const auto arg : command.args) {
      in_flight_bytes_ += arg.size();
    }
  }
}

// The leader decides on a script when it sees the script's first write.
Result<RequestPtr> MemoryLimit::admit(const CommandSpec& spec, Args args) {
  const bool may_write_in_script = spec.has(cmd::kRunsScript) && !spec.has(cmd::kReadOnly);
  if (may_write_in_script ? is_exhausted() : !spec.has(cmd::kDenyOom)) {
    return nullptr;
  }
  if (is_exhausted()) {
    return fail(ErrorCode::kOom);
  }
  return gate_.hold(args);
}

}  // namespace kvorum::node
