// What a partition finds on the disk when its node starts, and how a snapshot or a repair replaces
// its state later.
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "node/partition.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kRestoreBytes = std::size_t{8} << 20;  // of log read at once at start

}  // namespace

Result<void> Partition::load_rows(const store::Store& store, raft::Restored& restored) {
  machine_ = std::make_unique<kv::Machine>(id_, options_.kv);
  const auto room = memory_left();
  auto record_bytes = store.partition_record(id_);
  if (!record_bytes) {
    return tl::unexpected(record_bytes.error());
  }
  if (*record_bytes) {
    const auto record = kv::Machine::decode(**record_bytes);
    if (!record || !raft::decode(record->config, restored.config)) {
      return fail(ErrorCode::kCorrupt, "the record of partition {} is damaged", id_.value());
    }
    restored.base.config = restored.config;
    auto rows = store.rows(id_, record->generation);
    for (; rows->valid(); rows->next()) {
      const bool cold = machine_->memory_bytes() >= room;
      if (!machine_->load_row(rows->key(), rows->value(), cold)) {
        return fail(ErrorCode::kCorrupt, "a row of partition {} is damaged", id_.value());
      }
    }
    if (auto status = rows->status(); !status) {
      return status;
    }
    if (!machine_->load_record(*record)) {
      return fail(ErrorCode::kCorrupt, "partition {} lacks a row, or has one too many",
                  id_.value());
    }
  } else {
    first_record_ = kv::Machine::encode(
        {machine_->generation(), Index(), Term(), WallMs(), raft::encode(restored.config)});
  }
  restored.applied = machine_->applied();
  restored.last_stamp = machine_->log_time();
  return {};
}

// Everything behind the rows' position, to be replayed; what lies before it stays on disk.
Result<void> Partition::load_log(const store::Store& store, raft::Restored& restored) {
  const auto hard = store.hard_state(id_);
  const auto extent = store.log(id_);
  if (!hard || !extent) {
    return tl::unexpected(hard ? extent.error() : hard.error());
  }
  restored.hard = *hard;
  restored.base.index = extent->base;
  restored.base.term = extent->base_term;
  restored.first_index = extent->first();
  if (restored.applied < extent->base || restored.applied > extent->last) {
    return fail(ErrorCode::kCorrupt, "partition {}: rows stand at {}, the log holds {} to {}",
                id_.value(), restored.applied.value(), extent->first().value(),
                extent->last.value());
  }
  const auto before = store.term_at(id_, restored.applied);
  if (!before) {
    return tl::unexpected(before.error());
  }
  restored.before_entries = *before;
  for (auto from = restored.applied.next(); from <= extent->last;) {
    auto entries = store.read_log(id_, from, extent->last, kRestoreBytes);
    if (!entries) {
      return tl::unexpected(entries.error());
    }
    if (entries->empty()) {
      return fail(ErrorCode::kCorrupt, "partition {}: log entry {} is missing", id_.value(),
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

// Where the log that lies before the rows' position may be cut: else one that grows by less than
// log_keep_bytes in each life would never be.
Result<void> Partition::mark_log(const store::Store& store) {
  const auto extent = store.log(id_);
  if (!extent) {
    return tl::unexpected(extent.error());
  }
  const auto applied = machine_->applied();
  const auto behind = [&](Index index) { return store.log_bytes(id_, index.next(), applied); };
  log_bytes_ = behind(extent->base);
  if (extent->base < applied) {
    marks_.push_back({extent->base, extent->base_term, 0});
  }
  if (log_bytes_ > options_.log_keep_bytes) {
    auto last = extent->base;  // that has so much behind it
    for (auto end = applied; last.next() < end;) {
      const Index middle(last.value() + (end - last) / 2);
      (behind(middle) >= options_.log_keep_bytes ? last : end) = middle;
    }
    const auto term = store.term_at(id_, last);
    if (!term) {
      return tl::unexpected(term.error());
    }
    marks_.push_back({last, *term, log_bytes_ - behind(last)});
  }
  marks_.push_back({applied, machine_->applied_term(), log_bytes_});
  return {};
}

void Partition::install() {
  installing_ = false;
  CHECK(incoming_ != nullptr, "a snapshot is installed after its last chunk");
  CHECK_EQ(incoming_->applied(), turn_.installed->index);
  config_ = turn_.installed->config;
  to_apply_.clear();  // the snapshot has them
  host_.note(LogLevel::kInfo, fmt::format("partition {}: installed a snapshot at {}", id_.value(),
                                          incoming_->applied().value()));
  replace_state(std::move(incoming_));
}

void Partition::install_repair() {
  if (auto repaired = integrity_.take_repaired()) {
    CHECK(raft::decode(repaired->record.config, config_), "the repair has validated it");
    to_apply_ = std::move(repaired->backlog);
    replace_state(std::move(repaired->machine));
  }
}

void Partition::replace_state(std::unique_ptr<kv::Machine> machine) {
  machine_ = std::move(machine);
  integrity_.on_state_replaced();
  apply_waits_ = false;
  wanted_.clear();
  wake_value_waiters();
  wake_index_waiters();
  durable_applied_ = machine_->applied();
  marks_.assign(1, {machine_->applied(), machine_->applied_term(), log_bytes_});
  missed_.clear();
  if (!KVORUM_MUTANT(kForgetPassed)) {
    outbox_.passed(machine_->next_of(outbox_.client()), missed_);
  }
  for (const auto waiting : missed_) {
    host_.write_missed(waiting);
  }
}

void Partition::check_integrity(Output& out, store::Batch& batch, Now now) {
  if (integrity_.drain(*raft_, *machine_, out, batch, now.mono)) {
    checkpoint_at_ = now.mono;
  }
  if (integrity_.repair(*machine_, to_apply_, out, batch, now.mono)) {
    flights_.emplace_back().repair = true;
    needs_ticket_ = true;
  }
}

}  // namespace kvorum::node
