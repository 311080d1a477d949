#include "dynamo/records/disk.h"

#include <algorithm>
#include <utility>

#include "dynamo/convergence/history.h"
#include "dynamo/partitions.h"

namespace kvorum::dynamo {

Disk::Disk(Self& self) : self_(self), known_written_(self.now.mono - self.options.sync_interval) {}

void Disk::write_by(Instant at) { write_at_ = std::min(write_at_, at); }

void Disk::add_large(std::size_t bytes) {
  large_bytes_ += bytes;
  if (large_bytes_ >= 2 * kBatchBytes) {
    write_by(self_.now.mono);
  }
}

void Disk::tell_known() {
  known_at_ = std::min(known_at_, known_written_ + self_.options.sync_interval);
}

void Disk::write(Partition& partition, Output& out, Batch& batch) const {
  const auto& config = partition.config;
  const bool has_rows = partition.table.changed() > 0;
  if (has_rows) {
    out.must_sync = out.must_sync || config.fsync;
    out.rows.push_back({config.id, config.generation, {}});
    const auto each = partition.kind().change_bytes(
        partition.table.row_bytes() / std::max<std::size_t>(partition.table.rows(), 1));
    out.rows.back().rows.reserve(std::min(kBatchBytes, partition.table.changed() * each));
    partition.table.take_changed([&](ByteView key, ByteView row) {
      if (out.rows.back().rows.bytes().size() >= kBatchBytes) {
        out.rows.push_back({config.id, config.generation, {}});
      }
      out.rows.back().rows.add(key, row);
    });
  }
  // The cover is stored with the rows, so that it proves after a crash which writes survived.
  const bool has_cover = partition.mine;
  if (partition.write_cut || (has_rows && has_cover)) {
    out.cuts.push_back({config.id, config.generation, partition.stable.cut(),
                        partition.stable.known(), partition.refill.sure_of() == kAnyRead,
                        partition.move.copied(), has_cover ? partition.cover.all() : Context()});
    if (has_cover) {
      out.cuts.back().cover.add({kHistory, kNoHistory});
    }
  }
  if (std::exchange(partition.write_cut, false)) {
    // Synced, because what we have told makes others drop tombstones.
    out.must_sync = true;
    batch.synced.push_back({config.id, config.generation, partition.stable.known(),
                            partition.move.copied(), partition.reconciliation.completed()});
  }
}

void Disk::write_partitions(Partitions& partitions, Output& out, Batch& batch, bool due) {
  if (self_.flushing || (due && resume_at_ == Instant::max())) {
    write_at_ = Instant::max();
    next_due_ = PartitionId();
    large_bytes_ = 0;
  }
  std::size_t rows = 0;
  bool postponed = false;
  partitions.visit(self_.schedule.unwritten, [&](Partition& partition) {
    bool is_due = due && !postponed && partition.config.id >= next_due_;
    if (is_due && rows >= kDueRows && !self_.flushing) {
      is_due = false;
      postponed = true;
      next_due_ = partition.config.id;
    }
    const auto changed = partition.table.changed();
    if (std::exchange(partition.write_changes, false) || is_due || changed >= kChangedRows ||
        partition.config.fsync || partition.write_cut) {
      rows += changed;
      write(partition, out, batch);
    }
    return partition.table.changed() > 0;
  });
  if (due) {
    resume_at_ = postponed ? self_.now.mono : Instant::max();
  }
}

// `out` has its messages already: some wait for this batch.
void Disk::drain(Partitions& partitions, Output& out) {
  Batch batch;
  batch.bounds = out.bounds;
  out.must_sync = out.bounds.has_value() || self_.flushing;
  const bool due = std::min(write_at_, resume_at_) <= self_.now.mono || self_.flushing;
  const bool known = known_at_ <= self_.now.mono || self_.flushing;
  if (known) {
    known_at_ = Instant::max();
    known_written_ = self_.now.mono;
  }
  if (known) {
    partitions.visit(self_.schedule.known_changed, [](Partition& partition) {
      const bool differs = partition.mine && partition.stable.known() != partition.stable.stored();
      if (differs) {
        partition.store_cut();
      }
      return differs;
    });
  }
  if (due || known || work_) {
    write_partitions(partitions, out, batch, due);
    work_ = false;
  }
  if (!out.cuts.empty() || self_.flushing) {
    self_.frontiers.take_changed(out.frontiers);
  }
  batch.requests = std::exchange(copies_, {});
  if (out.must_sync || !out.rows.empty() || !batch.requests.empty() ||
      !out.send_after_persist.empty()) {
    out.ticket = batch.ticket = ++last_ticket_;
    under_way_.push_back(std::move(batch));
  }
}

std::optional<Disk::Batch> Disk::take_done(std::uint64_t ticket) {
  if (under_way_.empty() || under_way_.front().ticket > ticket) {
    return std::nullopt;
  }
  auto batch = std::move(under_way_.front());
  under_way_.pop_front();
  return batch;
}

}  // namespace kvorum::dynamo
