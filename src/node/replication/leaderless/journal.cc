#include "node/replication/leaderless/journal.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dynamo/merge/patch.h"
#include "node/base/scan_check.h"
#include "node/replication/leaderless/stored_records.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kReadBytes = std::size_t{4} << 20;  // of a log, at a time
constexpr std::size_t kHurry = 128;  // memory is short: a part of what a log else holds at least
constexpr std::size_t kRewriteRatio = 8;  // of bytes rewritten early to bytes logged
// A checkpoint step may write this much, however little the clients wrote.
constexpr std::size_t kJournalStepBytes = std::size_t{16} << 10;

// What the store writes with each entry, mostly the cut and the frontier. It dominates small ones.
constexpr std::size_t kEntryOverheadBytes = 256;

// False: malformed.
bool read_entry(const Entry& entry, dynamo::RowList& rows) {
  return entry.type == EntryType::kRows && rows.read(*entry.payload);
}

Result<void> visit_log(const store::Store& store, PartitionId partition,
                       const std::function<bool(const Entry& entry)>& visit) {
  const auto extent = store.log(partition);
  if (!extent) {
    return std::unexpected(extent.error());
  }
  for (auto from = extent->first(); from <= extent->last;) {
    const auto entries = store.read_log(partition, from, extent->last, kReadBytes);
    if (!entries) {
      return std::unexpected(entries.error());
    }
    for (const auto& entry : *entries) {
      if (!visit(entry)) {
        return fail(ErrorCode::kCorrupt, "entry {} of partition {} is damaged", entry.index.value(),
                    partition.value());
      }
    }
    from = entries->back().index.next();
  }
  return {};
}

// Calls on_visited(0) after the records, and then on_visited(index) after each log entry.
Result<void> visit_in_steps(const store::Store& store, PartitionId partition, Generation generation,
                            bool repeats_scan, const RowVisit& visit,
                            const std::function<void(Index)>& on_visited) {
  const auto rows = store.all_rows(partition, generation);
  RepeatedScan scan;
  for (; rows->valid(); rows->next()) {
    if (repeats_scan) {
      scan.add_record(rows->key(), rows->value());
    }
    if (!visit(rows->key(), rows->value(), true)) {
      return fail(ErrorCode::kCorrupt, "a record of partition {} is damaged", partition.value());
    }
  }
  if (const auto status = rows->status(); !status) {
    return status;
  }
  if (auto same = repeats_scan ? scan.verify(store, partition, generation) : Result<void>();
      !same) {
    return same;
  }
  on_visited(Index());
  dynamo::RowList list;
  return visit_log(store, partition, [&](const Entry& entry) {
    if (!read_entry(entry, list)) {
      return false;
    }
    for (const auto& [key, row] : list) {
      if (entry.term.value() == generation.value() && !visit(key, row, false)) {
        return false;
      }
    }
    on_visited(entry.index);
    return true;
  });
}

}  // namespace

Result<void> visit_rows(const store::Store& store, PartitionId partition, Generation generation,
                        const RowVisit& visit) {
  return visit_in_steps(store, partition, generation, false, visit, [](Index) {});
}

Result<void> Journal::open(const store::Store& store, PartitionId partition, Generation generation,
                           const RowVisit& visit, const dynamo::Table* table) {
  const auto extent = store.log(partition);
  const auto stored = read_table_digest(store, partition);
  if (!extent || !stored) {
    return std::unexpected(extent ? stored.error() : extent.error());
  }
  Log& log = logs_[partition];
  grown_.insert(partition);
  log.last = extent->last;
  log.generation = generation;
  dynamo::RowList rows;
  std::set<Bytes, std::less<>> patched;
  const auto noted = visit_log(store, partition, [&](const Entry& entry) {
    const bool whole = read_entry(entry, rows);
    if (whole && entry.term.value() == generation.value()) {
      note(log, rows);
      for (const auto& [key, row] : rows) {
        if (dynamo::is_patch(row)) {
          patched.emplace(key);
        }
      }
    }
    return whole;
  });
  log.patched_bytes = patched.empty() ? 0 : least_;
  // A patch needs the key's values, so they must not be left on the disk.
  const auto load = [&](ByteView key, ByteView row, bool on_disk) {
    log.has_data = true;
    return visit(key, row, on_disk && !patched.contains(key));
  };
  const auto& expected = *stored;
  log.has_digest = expected.has_value();
  const bool is_checked = expected && expected->generation == generation && table != nullptr;
  bool matches = !is_checked || KVORUM_MUTANT(kUncheckedLeaderlessLoad);
  const auto compare = [&](Index visited) {
    if (is_checked && std::max(visited, extent->base) == expected->last) {
      matches = matches || table->digest() == expected->digest;
    }
  };
  const auto loaded =
      noted ? visit_in_steps(store, partition, generation, !is_checked, load, compare) : noted;
  if (log.has_data && !is_checked) {
    needs_digest_.insert(partition);
  }
  return loaded && !matches ? std::unexpected(digest_mismatch(partition)) : loaded;
}

bool Journal::has_data(PartitionId partition) const {
  const auto log = logs_.find(partition);
  return log != logs_.end() && log->second.has_data;
}

void Journal::write_digests(const std::function<const dynamo::Table*(PartitionId)>& table_of,
                            store::Batch& batch) {
  std::erase_if(needs_digest_, [&](PartitionId partition) {
    const auto* const table = table_of(partition);
    if (table == nullptr || table->changed() > 0) {
      withdraw_digest(partition, batch);
      return table == nullptr;
    }
    Log& log = logs_[partition];
    log.has_digest = true;
    batch.operations.push_back(
        put_table_digest(partition, TableDigest{log.generation, log.last, table->digest()}));
    return true;
  });
}

void Journal::withdraw_digest(PartitionId partition, store::Batch& batch) {
  if (std::exchange(logs_[partition].has_digest, false)) {
    batch.operations.push_back(put_table_digest(partition, std::nullopt));
  }
}

void Journal::note(Log& log, const dynamo::RowList& rows) {
  log.bytes += kEntryOverheadBytes + rows.bytes().size();
  for (const auto& [key, row] : rows) {
    if (!row.empty()) {
      break;  // the core tells of what is gone first
    }
    log.gone.emplace_back(key);
  }
}

void Journal::note_patches(Log& log, const dynamo::RowList& rows, const dynamo::Table& table) {
  for (const auto& [key, row] : rows) {
    if (dynamo::is_patch(row)) {
      const auto item = table.item(key);
      log.patched_bytes += log.rewritten.contains(item.hash) ? 0 : item.bytes;
    }
  }
}

void Journal::write(dynamo::RowsWrite write, dynamo::Table* table, store::Batch& batch) {
  Log& log = logs_[write.partition];
  grown_.insert(write.partition);
  log.generation = write.generation;
  log.has_data = true;
  note(log, write.rows);
  if (table != nullptr && table->has_large()) {
    note_patches(log, write.rows, *table);
  }
  // A checkpoint advances twice as fast as the table can grow, which limits the log's length.
  const dynamo::Table::Slice slice{2 * write.rows.size(),
                                   std::max(kJournalStepBytes, 2 * write.rows.bytes().size())};
  log.last = log.last.next();
  batched_bytes_ += write.rows.bytes().size();
  batch.operations.push_back(
      store::AppendLog{write.partition,
                       {Entry{Term(write.generation.value()), log.last, EntryType::kRows, WallMs(),
                              share(write.rows.take_bytes())}}});
  if (table == nullptr) {
    return;
  }
  if (!log.covers && log.bytes >= std::max(least_, table->row_bytes())) {
    begin_checkpoint(log);
  }
  if (log.covers) {
    go_on(log, write.partition, *table, slice, batch);
  }
}

void Journal::begin_checkpoint(Log& log) {
  log.to_erase = log.gone.size();
  log.bytes = log.patched_bytes = log.rewritten_bytes = 0;
  log.rewritten.clear();
  log.covers = log.last;
  log.next = 0;
}

// Takes one step of the checkpoint. Deleted keys come first: one that exists again is skipped, and
// the pass over the table must still be able to write it.
void Journal::go_on(Log& log, PartitionId partition, dynamo::Table& table,
                    dynamo::Table::Slice slice, store::Batch& batch) {
  store::RowChanges changes;
  for (; log.to_erase > 0 && slice.rows > 0; --log.to_erase, --slice.rows) {
    if (table.print(log.gone.front()) == 0) {
      changes.erase(log.gone.front());
    }
    log.gone.pop_front();
  }
  Bytes scratch;
  const bool done =
      log.to_erase == 0 && table.take_unput(log.next, slice, [&](const dynamo::Table::Item& item) {
        changes.put(item.key, item.row(scratch));
        batched_bytes_ += item.key.size() + item.bytes;
        if (item.large != nullptr && item.bytes > least_ / kHurry) {
          log.rewritten.insert(item.hash);
          log.rewritten_bytes += item.bytes;
        }
        put_.emplace_back(partition, dynamo::KeyPrint{item.hash, item.print});
      });
  batch.operations.push_back(store::ChangeRows{partition, log.generation, std::move(changes)});
  needs_digest_.insert(partition);
  if (done) {
    CHECK_LE(log.covers, log.last);
    batch.operations.push_back(
        store::CompactLog{partition, log.covers.next(), Term(log.generation.value())});
    log.covers = Index();
  }
}

bool Journal::may_hurry(PartitionId partition) const {
  const auto log = logs_.find(partition);
  return log != logs_.end() &&
         (log->second.covers || log->second.bytes + log->second.patched_bytes >
                                    least_ / kHurry + log->second.rewritten_bytes / kRewriteRatio);
}

std::vector<PartitionId> Journal::to_hurry() {
  std::erase_if(grown_, [this](PartitionId partition) { return !may_hurry(partition); });
  return {grown_.begin(), grown_.end()};
}

void Journal::hurry(PartitionId partition, dynamo::Table& table, dynamo::Table::Slice slice,
                    store::Batch& batch) {
  Log& log = logs_[partition];
  if (!log.covers) {
    begin_checkpoint(log);
  }
  go_on(log, partition, table, slice, batch);
}

void Journal::drop_rows(PartitionId partition, Generation generation, store::Batch& batch) {
  batch.operations.push_back(store::DropGeneration{partition, generation});
  withdraw_digest(partition, batch);
  needs_digest_.erase(partition);
  Log& log = logs_[partition];
  const auto last = log.last;
  log = {};
  log.last = last;
  if (last) {
    batch.operations.push_back(store::CompactLog{partition, last.next(), Term(generation.value())});
  }
}

void Journal::drop(PartitionId partition, store::Batch& batch) {
  batch.operations.push_back(store::DropPartition{partition});
  withdraw_digest(partition, batch);
  needs_digest_.erase(partition);
  logs_.erase(partition);
  grown_.erase(partition);
}

}  // namespace kvorum::node
