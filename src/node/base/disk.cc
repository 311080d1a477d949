#include "node/base/disk.h"

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"
#include "kv/machine/machine.h"

namespace kvorum::node {
namespace {

// Appends about `max_bytes` of keys and values. Returns how many were keys of clients.
std::uint64_t read_chunk(store::RowCursor& rows, ScanCheck& check, std::size_t max_bytes,
                         Bytes& out) {
  std::uint64_t keys = 0;
  for (const auto end = out.size() + max_bytes; rows.valid() && out.size() < end; rows.next()) {
    put_bytes(out, rows.key());
    put_bytes(out, rows.value());
    check.add_record(rows.key(), rows.value());
    keys += kv::Machine::is_client_key(rows.key()) ? 1 : 0;
  }
  return keys;
}

DiskFailed damaged_partition_record() {
  return {{ErrorCode::kCorrupt, "a partition's record is damaged"}};
}

DiskDone read_cursor(CursorJob job) {
  CursorDone done{std::move(job)};
  auto& cursor = done.job.cursor;
  auto& check = done.job.check;
  CHECK(check != nullptr, "every scan is verified");
  if (done.job.as_rdb) {
    done.exported =
        kv::export_keys(*cursor, *done.job.as_rdb, done.records, &check->exported_digest());
  } else {
    done.keys = read_chunk(*cursor, *check, done.job.max_bytes, done.records);
  }
  if (const auto status = cursor->status(); !status) {
    return DiskFailed{status.error()};
  }
  if (!done.exported && done.exported.error().code == ErrorCode::kCorrupt) {
    return DiskFailed{done.exported.error()};
  }
  if (!cursor->valid()) {
    const auto verified = done.job.as_rdb ? check->verify_export() : check->verify_records();
    if (!verified &&
        !(done.job.as_rdb ? KVORUM_MUTANT(kUncheckedExport) : KVORUM_MUTANT(kUncheckedBackup))) {
      return DiskFailed{verified.error()};
    }
    cursor.reset();
    check.reset();
  }
  return done;
}

DiskDone run_reader(ReaderJob job, const store::Store& store) {
  if (const auto read = job.reader->read(store, job.max_bytes); !read) {
    return DiskFailed{read.error()};
  }
  return ReaderDone{std::move(job.reader)};
}

}  // namespace

void Disk::run(std::vector<DiskJob> jobs, std::vector<DiskDone>& done) {
  for (auto& job : jobs) {
    if (auto* write = std::get_if<WriteJob>(&job)) {
      pending_.push_back(std::move(*write));
    } else if (std::holds_alternative<RetryJob>(job)) {
      retried_ = true;
    } else if (const auto* load_job = std::get_if<LoadJob>(&job)) {
      load(*load_job, done);
    } else if (auto* fetch_job = std::get_if<FetchJob>(&job)) {
      fetch(std::move(*fetch_job), done);
    } else if (auto* ingest_job = std::get_if<IngestJob>(&job)) {
      ingest(std::move(*ingest_job), done);
    } else if (auto* cursor_job = std::get_if<CursorJob>(&job)) {
      if (cursor_job->cursor == nullptr) {
        open_cursor(std::move(*cursor_job), done);
      } else if (cursor_job->id != CursorJob::kClose) {
        done.push_back(read_cursor(std::move(*cursor_job)));
      }
    } else if (auto* reader_job = std::get_if<ReaderJob>(&job)) {
      if (reader_job->max_bytes != ReaderJob::kClose) {
        done.push_back(run_reader(std::move(*reader_job), store_));
      }
    } else {
      read_snapshot(std::get<SnapshotJob>(job), done);
    }
  }
  write_pending(done);
}

void Disk::write_pending(std::vector<DiskDone>& done) {
  if (pending_.empty()) {
    if (retried_) {
      tell_space(store_.space(), done);
    }
    return;
  }
  std::vector<const store::Batch*> batches;
  bool is_timed = false;
  for (const auto& job : pending_) {
    if (!job.batch.empty()) {
      batches.push_back(&job.batch);
      is_timed = is_timed || (job.batch.sync && clock_);
    }
  }
  const auto began = is_timed ? clock_() : Instant();
  if (!batches.empty()) {
    if (const auto written = store_.write(batches); !written) {
      if (written.error().code == ErrorCode::kDiskFull) {
        store_.space();  // makes room where it can
        tell_space({true, 0}, done);
      } else {
        done.push_back(DiskFailed{written.error()});
      }
      return;
    }
  }
  const auto sync_time = is_timed ? std::optional(clock_() - began) : std::nullopt;
  const auto space = store_.space();
  done.push_back(WriteDone{pending_.back().ticket, sync_time, space.missing, space.spare});
  pending_.clear();
  tell_space(space, done);
}

void Disk::tell_space(const store::Space& space, std::vector<DiskDone>& done) {
  if (KVORUM_MUTANT(kFullForEver) ? space.low && !low_
                                  : space.low != low_ || (space.low && retried_)) {
    low_ = space.low;
    done.push_back(DiskSpace{space});
  }
  retried_ = false;
}

void Disk::load(const LoadJob& job, std::vector<DiskDone>& done) {
  const auto& request = job.request;
  LoadDone loaded{job.partition, {request.to, request.prev_index, Term(), {}}};
  const auto term = store_.term_at(job.partition, request.prev_index);
  if (!term && term.error().code != ErrorCode::kGeneric) {  // kGeneric: no longer in the log
    done.push_back(DiskFailed{term.error()});
    return;
  }
  if (term) {
    auto entries = store_.read_log(job.partition, request.prev_index.next(), request.last_index,
                                   request.max_bytes);
    if (!entries) {
      done.push_back(DiskFailed{entries.error()});
      return;
    }
    loaded.loaded.prev_term = *term;
    loaded.loaded.entries = std::move(*entries);
  }
  done.push_back(std::move(loaded));
}

void Disk::fetch(FetchJob job, std::vector<DiskDone>& done) {
  auto values = store_.find_rows(job.partition, job.generation, job.keys);
  if (!values) {
    done.push_back(DiskFailed{values.error()});
    return;
  }
  done.push_back(FetchDone{std::move(job), std::move(*values)});
}

void Disk::ingest(IngestJob job, std::vector<DiskDone>& done) {
  const auto ingested =
      job.through_log ? write_if_it_fits(*job.checkpoint, done) : store_.ingest(*job.checkpoint);
  if (!ingested) {
    done.push_back(DiskFailed{ingested.error()});
    return;
  }
  done.push_back(IngestDone{job.partition, std::move(job.checkpoint), *ingested});
}

Result<bool> Disk::write_if_it_fits(const store::Checkpoint& checkpoint,
                                    std::vector<DiskDone>& done) {
  write_pending(done);
  if (!pending_.empty() || checkpoint.withdrawn) {
    return false;
  }
  const auto written = store_.write({&checkpoint.batch});
  if (!written && written.error().code != ErrorCode::kDiskFull) {
    return std::unexpected(written.error());
  }
  tell_space(store_.space(), done);
  return written.has_value();
}

void Disk::open_cursor(CursorJob job, std::vector<DiskDone>& done) {
  const auto stored = store_.partition_record(job.partition);
  if (!stored) {
    done.push_back(DiskFailed{stored.error()});
    return;
  }
  // An ingestion may change the generation between the two reads.
  for (auto bytes = *stored; bytes;) {
    const auto record = kv::Machine::decode(*bytes);
    if (!record) {
      done.push_back(damaged_partition_record());
      return;
    }
    job.cursor = store_.rows(job.partition, record->generation);
    const auto& seen = job.cursor->partition_record();
    bytes = seen != bytes ? seen : std::nullopt;
  }
  done.push_back(CursorDone{std::move(job)});
}

// A chunk is the partition record, then rows as key, value, key, value.
void Disk::read_snapshot(const SnapshotJob& job, std::vector<DiskDone>& done) {
  const auto key = std::tuple(job.partition, job.request.to, job.for_repair);
  SnapshotDone out{job.partition, {job.request.to, std::nullopt, job.request.chunk, false, {}}};
  out.for_repair = job.for_repair;
  if (job.request.chunk == 0 || job.request.chunk == SnapshotJob::kClose) {
    sending_.erase(key);
  }
  if (job.request.chunk == SnapshotJob::kClose) {
    return;
  }
  if (const auto status = job.cursor != nullptr ? job.cursor->status() : Result<void>(); !status) {
    done.push_back(DiskFailed{status.error()});
    return;
  }
  if (job.cursor != nullptr && job.check != nullptr) {
    const auto record = kv::Machine::decode(job.cursor->partition_record().value_or(Bytes()));
    Sending opened;
    if (!record || !raft::decode(record->config, opened.meta.config)) {
      done.push_back(damaged_partition_record());
      return;
    }
    opened.rows = job.cursor;
    opened.check = job.check;
    opened.meta.index = record->applied;
    opened.meta.term = record->term;
    sending_.emplace(key, std::move(opened));
  }
  const auto found = sending_.find(key);
  if (found == sending_.end() || found->second.next_chunk != job.request.chunk) {
    sending_.erase(key);
    done.push_back(std::move(out));
    return;
  }
  auto& sending = found->second;
  auto& rows = *sending.rows;
  out.chunk.meta = sending.meta;
  put_bytes(out.chunk.data, rows.partition_record().value_or(Bytes()));
  read_chunk(rows, *sending.check, job.max_bytes, out.chunk.data);
  out.chunk.last = !rows.valid();
  auto status = rows.status();
  // Without its last chunk, no receiver of any release installs the others.
  if (status && out.chunk.last &&
      !(job.for_repair ? KVORUM_MUTANT(kUncheckedRepairRead)
                       : KVORUM_MUTANT(kUncheckedSnapshotRead))) {
    status = sending.check->verify_records();
  }
  if (!status) {
    done.push_back(DiskFailed{status.error()});
    return;
  }
  ++sending.next_chunk;
  if (out.chunk.last) {
    sending_.erase(found);
  }
  done.push_back(std::move(out));
}

}  // namespace kvorum::node
