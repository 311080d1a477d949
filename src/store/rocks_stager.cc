#include "store/rocks_stager.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <variant>

#include "base/mutant.h"
#include "store/rocks_ingest.h"
#include "store/rocks_keys.h"
#include "store/rocks_paced_files.h"

namespace kvorum::store {
namespace {

constexpr Generation kAllGenerations{UINT64_MAX};
// The table of a transfer that has stopped makes way for others.
constexpr std::chrono::seconds kIdleTableAfter(10);

// Calls visit(operation) for each one of that type.
template <class Kind, class Visit>
void each_operation(const Stager::Batches& batches, const Visit& visit) {
  for (const auto* batch : batches) {
    for (const auto& operation : batch->operations) {
      if (const auto* const found = std::get_if<Kind>(&operation)) {
        visit(*found);
      }
    }
  }
}

// Whether a partition record may name the staged records after this write.
bool publishes(const Stager::Batches& batches, PartitionId partition) {
  bool found = false;
  const auto note = [&](const auto& op) { found = found || op.partition == partition; };
  each_operation<PutPartition>(batches, note);
  each_operation<PrepareIngest>(batches, note);
  return found;
}

}  // namespace

Stager::Stager(Setup setup) : setup_(std::move(setup)) {
  for (std::size_t number = 0; number < kMaxOpenTables; ++number) {
    setup_.db.GetEnv()->DeleteFile(path_of(number)).PermitUncheckedError();
  }
}

std::string Stager::path_of(std::size_t number) const {
  return fmt::format("{}/{}.{}", setup_.folder, number, rocks_keys::kCheckpointFile);
}

// What the batches add to the memtable.
Stager::Overlaps Stager::overlaps_of(const Batches& batches, const std::set<Target>& in_tables) {
  Overlaps added;
  each_operation<ChangeRows>(batches, [&](const ChangeRows& op) {
    if (const Target target(op.partition, op.generation);
        op.staging == Staging::kNone || !in_tables.contains(target)) {
      added[target] = std::max(
          added[target], op.staging == Staging::kNext ? Overlap::kEarlierRecords : Overlap::kAny);
    }
  });
  each_operation<DropGeneration>(batches, [&](const DropGeneration& op) {
    added[{op.partition, op.replaced_by ? kAllGenerations : op.generation}] = Overlap::kAny;
  });
  each_operation<DropPartition>(batches, [&](const DropPartition& op) {
    added[{op.partition, kAllGenerations}] = Overlap::kAny;
  });
  return added;
}

Stager::Overlap Stager::overlap(const Overlaps& overlaps, Target target) {
  if (overlaps.contains({target.first, kAllGenerations})) {
    return Overlap::kAny;
  }
  const auto found = overlaps.find(target);
  return found == overlaps.end() ? Overlap::kNone : found->second;
}

Stager::Plan Stager::plan(const Batches& batches) {
  Plan plan;
  std::set<Target> begun;
  each_operation<ChangeRows>(batches, [&](const ChangeRows& op) {
    if (op.staging != Staging::kNone) {
      plan.in_tables.emplace(op.partition, op.generation);
      plan.bytes += op.changes.bytes();
    }
    if (op.staging == Staging::kFirst) {
      begun.emplace(op.partition, op.generation);
    }
  });
  if (plan.in_tables.empty()) {
    return plan;
  }
  forget_flushed();
  const auto others = overlaps_of(batches, plan.in_tables);
  auto open = tables_.size();
  std::erase_if(plan.in_tables, [&](Target target) {
    const auto tolerated = begun.contains(target) ? Overlap::kNone : Overlap::kEarlierRecords;
    if (overlap(in_memtable_, target) > tolerated) {
      plan.wants_rotation = true;
      return true;
    }
    // A generation that fits in one write is not worth a table.
    return !is_replay_flushed_ || overlap(in_flush_, target) > tolerated ||
           overlap(others, target) != Overlap::kNone ||
           (begun.contains(target) && publishes(batches, target.first)) ||
           (!tables_.contains(target) && ++open > kMaxOpenTables);
  });
  plan.bytes = plan.in_tables.empty() ? 0 : plan.bytes;
  return plan;
}

rocksdb::Status Stager::write(const Batches& batches, const Plan& plan,
                              const std::function<rocksdb::Status()>& sync) {
  sync_ = &sync;
  rocksdb::Status status;
  each_operation<ChangeRows>(batches, [&](const ChangeRows& op) {
    if (status.ok() && plan.in_tables.contains({op.partition, op.generation})) {
      status = append(op);
    }
  });
  const auto added = overlaps_of(batches, plan.in_tables);
  for (auto next = tables_.begin(); status.ok() && next != tables_.end();) {
    const auto& [target, table] = *next++;
    if (table.bytes >= setup_.table_bytes || overlap(added, target) != Overlap::kNone ||
        (publishes(batches, target.first) && !KVORUM_MUTANT(kStagedNotIngested)) ||
        std::chrono::steady_clock::now() - table.used_at >= kIdleTableAfter) {
      status = ingest(target);
    }
  }
  for (const auto& [target, how] : added) {
    in_memtable_[target] = std::max(in_memtable_[target], how);
  }
  return status;
}

void Stager::before_rotation() {
  forget_flushed();
  for (const auto& [target, how] : std::exchange(in_memtable_, {})) {
    in_flush_[target] = std::max(in_flush_[target], how);
  }
}

void Stager::forget_flushed() {
  if (!setup_.is_flushing()) {
    in_flush_.clear();
    is_replay_flushed_ = true;
  }
}

rocksdb::Status Stager::append(const ChangeRows& rows) {
  const Target target(rows.partition, rows.generation);
  auto key = rocks_keys::row_prefix(rows.partition, rows.generation);
  rocksdb::Status status;
  if (rows.staging == Staging::kFirst) {
    discard(target);
    status = open(target);
    // It does not cover the records of its own table.
    if (status.ok() && !KVORUM_MUTANT(kStagedLeftovers)) {
      status = tables_.at(target).writer->DeleteRange(key, rocks_keys::after(key));
    }
  }
  const auto found = tables_.find(target);
  auto* table = found != tables_.end() ? &found->second : nullptr;
  const auto limit = setup_.split_values.is_enabled() ? SplitValues::kPieceBytes : SIZE_MAX;
  const auto add = [&](ByteView name, std::optional<ByteView> value = std::nullopt) {
    key.resize(rocks_keys::kRowPrefixBytes);
    key.append(name);
    if (status.ok() && (table == nullptr || table->writer == nullptr || key <= table->last_key)) {
      status = table != nullptr ? ingest(target) : status;
      status = status.ok() ? open(target) : status;
      table = status.ok() ? &tables_.at(target) : nullptr;
    }
    if (status.ok()) {
      status =
          value ? table->writer->Put(key, value->substr(0, limit)) : table->writer->Delete(key);
      table->last_key = key;
    }
  };
  rows.changes.each(add, add);
  if (table != nullptr) {
    table->bytes += rows.changes.bytes();
    table->used_at = std::chrono::steady_clock::now();
  }
  return status;
}

rocksdb::Status Stager::open(Target target) {
  Table table;
  const auto is_taken = [&table](const auto& other) { return other.second.number == table.number; };
  while (std::ranges::any_of(tables_, is_taken)) {
    ++table.number;
  }
  table.writer = std::make_unique<rocksdb::SstFileWriter>(
      PacedFileSystem::for_table({}), setup_.db.GetOptions(setup_.family), setup_.family, false);
  const auto path = path_of(table.number);
  auto status = remove_table_link(*setup_.db.GetEnv(), path);
  status = status.ok() ? table.writer->Open(path) : status;
  if (status.ok()) {
    tables_.emplace(target, std::move(table));
  }
  return status;
}

// A table must not become durable before an earlier write to its generation, which it may replace.
rocksdb::Status Stager::ingest(Target target) {
  auto& table = tables_.at(target);
  auto status = (*sync_)();
  if (status.ok() && table.writer != nullptr) {
    status = std::exchange(table.writer, nullptr)->Finish();
    if (!status.ok()) {
      return rocksdb::Status::IOError(status.ToString());  // never NoSpace: its records are lost
    }
  }
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.write_global_seqno = false;
  // It waits for a flush only if records were staged out of order.
  if (status.ok()) {
    status = setup_.db.IngestExternalFile(setup_.family, {path_of(table.number)}, options);
  }
  if (status.ok()) {
    discard(target);
  }
  return status;
}

void Stager::discard(Target target) {
  if (auto table = tables_.extract(target)) {
    table.mapped().writer.reset();
    setup_.db.GetEnv()->DeleteFile(path_of(table.mapped().number)).PermitUncheckedError();
  }
}

}  // namespace kvorum::store
