// How a partition's state machine is replaced: by a snapshot, a repair or a split.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "kv/storage/table.h"
#include "model/cluster/meta.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void Partition::discard_keys() {
  if (loader_) {
    deps_.memory.discard(loader_->take());
    loader_.reset();
  }
  if (!is_locked()) {
    deps_.memory.discard(take_machine());
  }
}

std::unique_ptr<kv::Machine> Partition::take_machine() {
  state_.machine->set_listener(nullptr);
  state_.machine->table().memory_observer() = nullptr;
  return std::exchange(state_.machine,
                       std::make_unique<kv::Machine>(id(), deps_.runtime.options().kv));
}

void Partition::inherit(const kv::Machine::Record& record, const LogClock& clock,
                        std::shared_ptr<HandedState> handed, Output& out) {
  group_.continue_clock(clock);
  mutable_raft().set_loading(true);
  const CheckpointDigests digests{record.generation, record.applied, record.log_time,
                                  record.digest.value_or(0)};
  begin_load({record, digests}, {}, out, std::move(handed));
}

void Partition::install_new_state(Output& out, store::Batch& batch) {
  if (std::ranges::any_of(effects_.snapshot_writes, &raft::SnapshotWrite::last)) {
    CHECK(!loader_, "Raft ignores snapshots during a load");
    worker_.finish();
    if (auto* const writer = checkpointer_.writer()) {  // it must not overwrite the snapshot
      log_.add_checkpoint(writer->abandon(batch));
    }
  } else if (const auto& installed = effects_.installed) {
    deps_.runtime.log(LogLevel::kInfo, fmt::format("partition {}: installed a snapshot at index {}",
                                                   id().value(), installed->index.value()));
    worker_.finish();
    state_.config = installed->config;
    begin_load(snapshots_.take(installed->index), {}, out);
  } else if (auto repaired = integrity_.take_repaired()) {
    worker_.finish();
    CHECK(raft::decode(repaired->checkpoint.record.config, state_.config),
          "the repair has validated it");
    begin_load(std::move(repaired->checkpoint), std::move(repaired->backlog), out);
  }
  if (loader_) {
    CHECK(is_locked() || id() == kMetaPartition, "the freed keys of partition {} can be read",
          id().value());
    loader_->advance(out);
    if (loader_->is_done()) {
      finish_load();
    }
  }
}

void Partition::begin_load(CopiedCheckpoint checkpoint, std::deque<Entry> backlog, Output& out,
                           std::shared_ptr<HandedState> handed) {
  if (id() != kMetaPartition && !KVORUM_MUTANT(kReadWhileLoading) &&
      !(KVORUM_MUTANT(kSplitEmptyReads) && handed != nullptr)) {
    worker_.lock_for_load();
  }
  applier_.backlog() = std::move(backlog);
  checkpointer_.retention().on_log_replaced();
  loader_.emplace(deps_.runtime, deps_.memory, state_, std::move(checkpoint), on_timer());
  loader_->begin(std::move(handed), out);
}

void Partition::finish_load() {
  worker_.finish();
  deps_.memory.discard(std::exchange(state_.machine, loader_->take()));
  const bool is_inherited = loader_->is_inherited();  // so no observer has missed an entry
  loader_.reset();
  integrity_.on_state_replaced();
  cold_.on_state_replaced();
  read_index_.on_applied(state_.machine->applied());
  checkpointer_.on_state_replaced();
  applier_.on_state_replaced();
  if (!is_inherited) {
    events_.on_state_replaced();
  }
}

}  // namespace kvorum::node
