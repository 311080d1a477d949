#include "history/scratch_machine.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "history/entries.h"

namespace kvorum::history {
namespace {

constexpr std::size_t kScratchFrameBytes = std::size_t{1} << 20;
// A checkpoint of this size bypasses the store's write-ahead log and memtable.
constexpr std::size_t kScratchIngestBytes = std::size_t{1} << 20;
constexpr std::size_t kScratchEvictionRows = 256;

class IgnoredReplies final : public kv::Observer {
  ReplyWriter& before(ClientId, std::uint64_t, const Command&) override { return no_reply_; }
  void after(ClientId, std::uint64_t, LogPosition, Version) override {}
  void refused(ClientId, std::uint64_t) override {}

  NoReply no_reply_;
};

// The machine would stop the process.
bool needs_newer_program(const Entry& entry) {
  const auto step = ClockStep::of(entry);
  return (step && !is_readable_version(step->version)) ||
         any_run(entry, [](const RunHead& head, ByteView commands) {
           return !is_readable_version(head.version) ||
                  any_encoded_command(commands, std::not_fn(kv::is_supported));
         });
}

Error scratch_error(const Error& error) {
  return {ErrorCode::kIo,
          fmt::format("the temporary store failed: {}; set TMPDIR to another directory",
                      error.detail.empty() ? default_text(error.code) : error.detail)};
}

}  // namespace

ScratchMachine::ScratchMachine(const node::BackupPartition& base, const kv::Options& options,
                               store::Store& store, std::size_t budget_bytes)
    : base_(base),
      store_(store),
      budget_bytes_(budget_bytes),
      evict_at_bytes_(budget_bytes),
      machine_(base.id, options) {}

Result<void> ScratchMachine::load(ByteView records) {
  store::RowChanges changes;
  changes.reserve(records.size());
  const bool is_whole = node::each_record(records, [&](ByteView key, ByteView value) {
    changes.put(key, value);
    return machine_.load_row(key, value, machine_.memory_bytes() >= budget_bytes_);
  });
  if (!is_whole) {
    return fail(ErrorCode::kCorrupt, "the base has a malformed record in partition {}",
                id().value());
  }
  return write(
      store::ChangeRows{id(), base_.record.generation, std::move(changes), store::Staging::kNext});
}

Result<void> ScratchMachine::finish_loading() {
  if (!machine_.load_record(base_.record) || machine_.state_digest() != base_.state_digest) {
    return fail(ErrorCode::kCorrupt, "partition {} of the base does not match its digest",
                id().value());
  }
  return write(store::PutPartition{id(), kv::Machine::encode(base_.record)});
}

Result<void> ScratchMachine::apply(const Entry& entry) {
  if (entry.index != machine_.applied().next()) {
    return fail(ErrorCode::kCorrupt, "the log of partition {} lacks entry {}", id().value(),
                machine_.applied().next().value());
  }
  if (entry.type == EntryType::kPart) {
    machine_.pass_over(entry);
    return {};
  }
  if (needs_newer_program(entry)) {
    return fail(ErrorCode::kFormat, "entry {} of partition {} needs a newer release of kvorum",
                entry.index.value(), id().value());
  }
  return fetch_cold_values(entry).and_then([&] {
    IgnoredReplies nobody;
    machine_.apply(entry, nobody);
    while (machine_.free_some()) {
    }
    return keep_within_budget();
  });
}

Result<void> ScratchMachine::fetch_cold_values(const Entry& entry) {
  while (machine_.cold() > 0) {
    std::vector<kv::ColdRow> missing;
    machine_.missing(entry, missing);
    if (missing.empty()) {
      machine_.try_out(
          entry, [](ClientId, std::uint64_t, bool, const kv::Machine::Visit&) {}, missing);
    }
    if (missing.empty()) {
      break;
    }
    std::ranges::sort(missing, {}, &kv::ColdRow::key);
    missing.erase(std::ranges::unique(missing, {}, &kv::ColdRow::key).begin(), missing.end());
    std::vector<Bytes> keys(missing.size());
    std::ranges::transform(missing, keys.begin(), &kv::ColdRow::key);
    const auto values = store_.find_rows(id(), machine_.generation(), keys);
    if (!values) {
      return std::unexpected(scratch_error(values.error()));
    }
    for (std::size_t i = 0; i < missing.size(); ++i) {
      if (!machine_.restore(missing[i], (*values)[i])) {
        return std::unexpected(scratch_error({ErrorCode::kCorrupt, "a value has changed"}));
      }
    }
  }
  return {};
}

// A checkpoint copies what has changed, and only stored values can be evicted.
Result<void> ScratchMachine::keep_within_budget() {
  const bool is_full = machine_.memory_bytes() > evict_at_bytes_;
  if (!is_full && machine_.dirty_bytes() <= evict_at_bytes_ / 4) {
    return {};
  }
  return checkpoint().transform([&](const kv::Machine::Record&) {
    if (!is_full) {
      return;
    }
    while (machine_.memory_bytes() > budget_bytes_ / 4 * 3 &&
           machine_.evict(kScratchEvictionRows)) {
    }
    // An eviction may visit all keys, so it is repeated only after growth in proportion to them.
    evict_at_bytes_ = std::max(budget_bytes_, machine_.memory_bytes() / 4 * 5);
  });
}

Result<kv::Machine::Record> ScratchMachine::checkpoint() {
  const bool is_large = machine_.dirty_bytes() >= kScratchIngestBytes;
  store::Checkpoint changes;
  changes.urgent = std::make_shared<const std::atomic<int>>(1);
  machine_.take_dirty({}, changes.batch);
  Result<bool> ingested = false;
  if (is_large) {
    ingested = write(store::PrepareIngest{id()}, true).and_then([&] {
      return store_.ingest(changes).transform_error(scratch_error);
    });
  }
  return ingested
      .and_then([&](bool is_stored) {
        return is_stored ? Result<void>()
                         : store_.write({&changes.batch}).transform_error(scratch_error);
      })
      .transform([&] {
        return *kv::Machine::decode(
            std::get<store::PutPartition>(changes.batch.operations.back()).value);
      });
}

Result<void> ScratchMachine::write_backup(const OnBackupFrame& on_frame) {
  auto written = checkpoint().and_then([&](const kv::Machine::Record& record) {
    return on_frame(node::BackupPartition{id(), record, machine_.state_digest()});
  });
  const auto rows = store_.rows(id(), machine_.generation());
  Bytes records;
  while (written && rows->valid()) {
    std::uint64_t keys = 0;
    for (records.clear(); rows->valid() && records.size() < kScratchFrameBytes; rows->next()) {
      put_bytes(records, rows->key());
      put_bytes(records, rows->value());
      keys += kv::Machine::is_client_key(rows->key()) ? 1 : 0;
    }
    written = on_frame(node::BackupRecords{id(), keys, records});
  }
  return written.and_then([&] { return rows->status().transform_error(scratch_error); });
}

Result<void> ScratchMachine::drop() { return write(store::DropPartition{id()}); }

Result<void> ScratchMachine::write(store::Operation operation, bool sync) {
  store::Batch batch;
  batch.operations.push_back(std::move(operation));
  batch.sync = sync;
  return store_.write({&batch}).transform_error(scratch_error);
}

}  // namespace kvorum::history
