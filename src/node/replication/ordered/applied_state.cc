#include "node/replication/ordered/applied_state.h"

#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "node/base/scan_check.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kRestoreBytes = std::size_t{8} << 20;  // of log read at once at start

}  // namespace

void add_empty_log(PartitionId id, Index applied, Term term, store::Batch& batch) {
  batch.operations.emplace_back(store::ResetLog{id, applied, term});
  batch.operations.emplace_back(store::PutHardState{id, {term, NodeId(), applied}});
}

void begin_partition_at(PartitionId id, const kv::Machine::Record& record, store::Batch& batch) {
  batch.operations.emplace_back(store::PutPartition{id, kv::Machine::encode(record)});
  add_empty_log(id, record.applied, record.term, batch);
}

Result<void> load_checkpoint(const store::Store& store, const kv::Options& options,
                             std::size_t room, AppliedState& state, raft::Restored& restored) {
  state.machine = std::make_unique<kv::Machine>(state.id, options);
  auto record_bytes = store.partition_record(state.id);
  if (!record_bytes) {
    return std::unexpected(record_bytes.error());
  }
  if (*record_bytes) {
    const auto record = kv::Machine::decode(**record_bytes);
    if (!record || !raft::decode(record->config, restored.config)) {
      return fail(ErrorCode::kCorrupt, "the state record of partition {} is damaged",
                  state.id.value());
    }
    restored.base.config = restored.config;
    auto rows = store.all_rows(state.id, record->generation);
    RepeatedScan scan;
    for (; rows->valid(); rows->next()) {
      if (!record->digest) {
        scan.add_record(rows->key(), rows->value());
      }
      const bool cold = state.machine->memory_bytes() >= room;
      if (!state.machine->load_row(rows->key(), rows->value(), cold)) {
        return fail(ErrorCode::kCorrupt, "a record of partition {} is damaged", state.id.value());
      }
    }
    if (auto status = rows->status(); !status) {
      return status;
    }
    if (auto same =
            record->digest ? Result<void>() : scan.verify(store, state.id, record->generation);
        !same) {
      return same;
    }
    if (!state.machine->load_record(*record)) {
      return fail(ErrorCode::kCorrupt, "partition {} has a missing or surplus record",
                  state.id.value());
    }
    if (!state.machine->has_digest_of(*record) && !KVORUM_MUTANT(kUncheckedLoad)) {
      return std::unexpected(digest_mismatch(state.id));
    }
  } else {
    state.first_record = kv::Machine::encode(
        {state.machine->generation(), Index(), Term(), WallMs(), raft::encode(restored.config)});
  }
  state.config = restored.config;
  restored.applied = state.machine->applied();
  restored.last_stamp = state.machine->log_time();
  return {};
}

Result<void> load_log(const store::Store& store, PartitionId id, raft::Restored& restored) {
  const auto hard = store.hard_state(id);
  const auto extent = store.log(id);
  if (!hard || !extent) {
    return std::unexpected(hard ? extent.error() : hard.error());
  }
  restored.hard = *hard;
  restored.base.index = extent->base;
  restored.base.term = extent->base_term;
  restored.first_index = extent->first();
  if (restored.applied < extent->base || restored.applied > extent->last) {
    return fail(ErrorCode::kCorrupt,
                "partition {}: the data is at log index {}, but the log holds entries {} to {}",
                id.value(), restored.applied.value(), extent->first().value(),
                extent->last.value());
  }
  const auto before = store.term_at(id, restored.applied);
  if (!before) {
    return std::unexpected(before.error());
  }
  restored.before_entries = *before;
  for (auto from = restored.applied.next(); from <= extent->last;) {
    auto entries = store.read_log(id, from, extent->last, kRestoreBytes);
    if (!entries) {
      return std::unexpected(entries.error());
    }
    if (entries->empty()) {
      return fail(ErrorCode::kCorrupt, "partition {}: log entry {} is missing", id.value(),
                  from.value());
    }
    from = entries->back().index.next();
    std::move(entries->begin(), entries->end(), std::back_inserter(restored.entries));
  }
  if (!restored.entries.empty()) {
    restored.last_stamp = restored.entries.back().stamp;
  }
  return {};
}

}  // namespace kvorum::node
