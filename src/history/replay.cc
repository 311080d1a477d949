#include "history/replay.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>

#include "base/checksum.h"
#include "history/entries.h"
#include "history/scratch_machine.h"
#include "history/times.h"
#include "model/cluster/meta.h"

namespace kvorum::history {
namespace {

// Applies the log of one partition, and writes its state at the plan's time. It then goes on to the
// next confirmation, whose digest covers the last entries before that time.
class PartitionReplay {
 public:
  PartitionReplay(const ReplayPlan& plan, ScratchMachine& scratch, const OnBackupFrame& on_frame)
      : plan_(plan),
        scratch_(scratch),
        on_frame_(on_frame),
        log_(plan.segment.partitions.at(scratch.id())),
        unchecked_(log_.confirmations) {}

  Result<void> run(const OnBytesRead& on_read) {
    for (auto frame = log_.frames.begin(); frame != log_.frames.end() && !is_done(); ++frame) {
      auto applied = frame->log->read_entries(frame->entries)
                         .and_then([this](const auto& entries) { return apply(entries); })
                         .and_then([&] { return on_read(frame->entries.inflated_bytes); });
      if (!applied) {
        return applied;
      }
    }
    // Parts that the cluster confirmed without the rest belong to an interrupted series.
    for (; verified_ < plan_.time && !backlog_.empty(); backlog_.pop_front()) {
      if (auto applied = apply_front(); !applied) {
        return applied;
      }
    }
    return verified_ >= plan_.time ? write_once() : mismatch();
  }

 private:
  bool is_done() const { return is_written_ && verified_ >= plan_.time; }

  Result<void> apply(const std::vector<Entry>& entries) {
    std::ranges::copy_if(entries, std::back_inserter(backlog_),
                         [this](const Entry& entry) { return entry.index > log_.base_index; });
    Result<void> result;
    for (; result && !is_done() && join_front(backlog_); backlog_.pop_front()) {
      result = apply_front();
    }
    return result;
  }

  Result<void> apply_front() {
    const auto& entry = backlog_.front();
    Result<void> result;
    if (scratch_.machine().clock_offset().to_system(entry.stamp) >= plan_.time) {
      result = write_once();
    }
    if (result && !is_done()) {
      result = scratch_.apply(entry).and_then([this] { return compare_digests(); });
    }
    return result;
  }

  Result<void> write_once() {
    return std::exchange(is_written_, true) ? Result<void>() : scratch_.write_backup(on_frame_);
  }

  // Each one is compared, because a flush would hide earlier errors.
  Result<void> compare_digests() {
    auto& machine = scratch_.machine();
    if (machine.take_digest_mismatch()) {
      return mismatch();
    }
    for (; !unchecked_.empty() && unchecked_.front().index <= machine.applied();
         unchecked_ = unchecked_.subspan(1)) {
      const auto& confirmation = unchecked_.front();
      if (confirmation.digest != machine.digest() || confirmation.keys != machine.size()) {
        return mismatch();
      }
      verified_ = std::max(verified_, confirmation.time);
    }
    return {};
  }

  Result<void> mismatch() const {
    const auto& segment = plan_.segment;
    return fail(ErrorCode::kCorrupt,
                "after entry {}, partition {} does not have the digest that the cluster had. {}",
                scratch_.machine().applied().value(), scratch_.id().value(),
                verified_ >= segment.start ? "Its last good time is " + time_text(verified_)
                                           : fmt::format("Its last good state is the backup {}",
                                                         segment.base->path().string()));
  }

  const ReplayPlan& plan_;
  ScratchMachine& scratch_;
  const OnBackupFrame& on_frame_;
  const PartitionLog& log_;
  std::span<const LogConfirmation> unchecked_;
  std::deque<Entry> backlog_;
  WallMs verified_;
  bool is_written_ = false;
};

// Takes the frames of the base, in their order.
class BaseReplay {
 public:
  BaseReplay(const ReplayPlan& plan, const ReplayOptions& options, const OnBackupFrame& on_frame)
      : plan_(plan), segment_(plan.segment), options_(options), on_frame_(on_frame) {}

  Result<ReplayOutcome> run() {
    total_bytes_ = segment_.base->size().value_or(0);
    for (const auto& [id, partition] : segment_.partitions) {
      for (const auto& frame : partition.frames) {
        const bool is_needed =
            partition.base_offset.to_system(frame.entries.first_stamp) < plan_.time;
        total_bytes_ += is_needed ? frame.entries.inflated_bytes : 0;
      }
    }
    const auto on_base_frame = [this](const node::BackupFrame& frame) {
      const auto* const records = std::get_if<node::BackupRecords>(&frame);
      if (records != nullptr && scratch_ && scratch_->id() == records->partition) {
        return scratch_->load(records->records);
      }
      return finish_partition().and_then(
          [&] { return std::visit([this](const auto& one) { return this->add(one); }, frame); });
    };
    const auto read = read_base(*segment_.base, on_base_frame, on_read_);
    return read.transform([this] { return outcome_; });
  }

 private:
  Result<void> add(node::BackupHeader header) {
    kv_options_.max_value_bytes = header.max_value_bytes;
    std::erase_if(header.keyspaces.keyspaces, [this](const Keyspace& keyspace) {
      // A cluster needs `main`, so it stays without its keys.
      return keyspace.id != KeyspaceId(0) &&
             (!segment_.is_selected(keyspace) || segment_.dropped_at(keyspace) <= plan_.time);
    });
    // An import that creates a keyspace also starts a base, long before it ends.
    const auto tables = segment_.possible_tables(plan_.time);
    for (auto& keyspace : header.keyspaces.keyspaces) {
      keyspace.importing = std::ranges::any_of(tables, [&keyspace](const KeyspaceTable* table) {
        const auto* const same = find_same(*table, keyspace);
        return same != nullptr && same->importing;
      });
    }
    table_ = header.keyspaces;
    find_omissions();
    // Nodes bootstrap together only if they were restored from backups with the same id.
    header.id = checksum(fmt::format("{} {} {}", header.id, plan_.time.value(),
                                     segment_.only ? std::to_string(segment_.only->value()) : "")) |
                1;
    header.time = plan_.time;
    for (const auto& [id, partition] : segment_.partitions) {
      for (const auto& frame : partition.frames) {
        header.cluster_version = std::max(header.cluster_version, frame.entries.cluster_version);
      }
    }
    return on_frame_(header);
  }

  // `kvorum import` finds the keyspace of a warning at the start of its text.
  void find_omissions() {
    for (const auto* table : segment_.possible_tables(plan_.time)) {
      for (const auto& keyspace : table->keyspaces) {
        if (!segment_.is_selected(keyspace) || keyspace.use.is_unused()) {
          continue;
        }
        if (find_same(segment_.header.keyspaces, keyspace) == nullptr && !segment_.only) {
          outcome_.is_partial = true;
          warnings_[keyspace.name] =
              fmt::format("keyspace '{}' is missing, because it was created after the base of {}",
                          keyspace.name, time_text(segment_.start));
        } else if (keyspace.leaderless() && find_same(table_, keyspace) != nullptr) {
          warnings_[keyspace.name] = fmt::format(
              "keyspace '{}' is leaderless, so it is as in the base of {}, without later writes",
              keyspace.name, time_text(segment_.start));
        }
      }
    }
  }

  const Keyspace* keyspace_of(PartitionId id) const {
    const auto found =
        std::ranges::find_if(table_.keyspaces, [id](const Keyspace& one) { return one.has(id); });
    return found != table_.keyspaces.end() ? &*found : nullptr;
  }

  Result<void> add(const node::BackupPartition& partition) {
    if (partition.id == kMetaPartition) {
      return on_frame_(partition);
    }
    const auto* const keyspace = keyspace_of(partition.id);
    if (keyspace == nullptr || keyspace->leaderless()) {
      return {};
    }
    if (segment_.is_selected(*keyspace)) {
      scratch_.emplace(partition, kv_options_, options_.scratch, options_.memory_budget_bytes);
      return {};
    }
    kv::Machine empty(partition.id, kv_options_);
    empty.load_record(partition.record);
    return on_frame_(node::BackupPartition{partition.id, partition.record, empty.state_digest()});
  }

  Result<void> add(const node::BackupRecords& records) {
    const auto* const keyspace = keyspace_of(records.partition);
    const bool is_leaderless = keyspace != nullptr && keyspace->leaderless();
    if (is_leaderless && records.keys > 0) {
      outcome_.is_partial = true;
    }
    const bool is_copied = is_leaderless || records.partition == kMetaPartition;
    return is_copied ? on_frame_(records) : Result<void>();
  }

  Result<void> add(const node::BackupWarning& warning) {
    for (const auto& keyspace : segment_.header.keyspaces.keyspaces) {
      if (find_same(table_, keyspace) == nullptr &&
          warning.text.starts_with(fmt::format("keyspace '{}'", keyspace.name))) {
        return {};
      }
    }
    outcome_.is_partial = true;
    return on_frame_(warning);
  }
  static Result<void> add(const node::BackupNote&) { return {}; }

  Result<void> add(const node::BackupEnd& end) {
    for (const auto& [name, text] : warnings_) {
      if (auto added = on_frame_(node::BackupWarning{text}); !added) {
        return added;
      }
    }
    return on_frame_(end);
  }

  Result<void> finish_partition() {
    if (!scratch_) {
      return {};
    }
    auto finished =
        scratch_->finish_loading()
            .and_then([this] { return PartitionReplay(plan_, *scratch_, on_frame_).run(on_read_); })
            .and_then([this] { return scratch_->drop(); });
    scratch_.reset();
    return finished;
  }

  const ReplayPlan& plan_;
  const Segment& segment_;
  const ReplayOptions& options_;
  const OnBackupFrame& on_frame_;
  std::uint64_t total_bytes_ = 0;
  std::uint64_t done_bytes_ = 0;
  const OnBytesRead on_read_ = [this](std::uint64_t bytes) {
    done_bytes_ += bytes;
    return options_.on_progress(done_bytes_, total_bytes_);
  };
  kv::Options kv_options_;
  KeyspaceTable table_;                          // of the new backup
  std::map<std::string, std::string> warnings_;  // by the keyspace's name
  ReplayOutcome outcome_;
  std::optional<ScratchMachine> scratch_;
};

}  // namespace

Result<ReplayOutcome> replay(const ReplayPlan& plan, const ReplayOptions& options,
                             const OnBackupFrame& on_frame) {
  return BaseReplay(plan, options, on_frame).run();
}

}  // namespace kvorum::history
