#include "history/segment.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/marker_gate.h"

namespace kvorum::history {
namespace {

constexpr std::size_t kSegmentReadBytes = std::size_t{1} << 20;

// Whether the segment needs its logs. With only a leaderless keyspace, those of `main` say which
// times the follower has seen.
bool is_scanned(const Segment& segment, const Keyspace& keyspace) {
  const auto* const only = segment.only ? segment.header.keyspaces.find(*segment.only) : nullptr;
  return only != nullptr && only->leaderless()
             ? keyspace.id == KeyspaceId(0)
             : segment.is_selected(keyspace) && !keyspace.leaderless();
}

class SegmentScanner {
 public:
  SegmentScanner(HistoryFiles& files, const ScanOptions& options)
      : files_(files), options_(options) {}

  Result<Segment> scan(std::uint64_t number) {
    segment_.number = number;
    if (const auto read = scan_base(files_.bases.at(number)); !read) {
      segment_.partitions.clear();
      end_all(read.error().detail, true);
    }
    const LogReader* previous = nullptr;
    for (auto log = files_.logs.lower_bound(number);
         log != files_.logs.end() && progress_ && !open_.empty(); ++log) {
      if (!log->second) {
        end_all(log->second.error().detail, true);
      } else {
        scan_log(*log->second, std::exchange(previous, &*log->second));
      }
    }
    return progress_.transform([this] { return std::move(segment_); });
  }

 private:
  Result<void> report(std::uint64_t bytes) { return progress_ = options_.on_read(bytes); }

  Result<void> scan_base(const Result<File>& base) {
    if (!base) {
      return std::unexpected(base.error());
    }
    segment_.base = &*base;
    const auto on_frame = [this](const node::BackupFrame& frame) {
      if (const auto* header = std::get_if<node::BackupHeader>(&frame)) {
        select_partitions(*header);
      } else if (const auto* partition = std::get_if<node::BackupPartition>(&frame);
                 partition != nullptr && open_.contains(partition->id)) {
        auto& log = segment_.partitions[partition->id];
        log.last = log.base_index = partition->record.applied;
        log.base_offset = partition->record.clock_offset;
      }
      return Result<void>();
    };
    return read_base(*base, on_frame, [this](std::uint64_t bytes) { return report(bytes); });
  }

  void select_partitions(const node::BackupHeader& header) {
    segment_.header = header;
    if (!options_.only_db.empty()) {
      const auto* const only = header.keyspaces.find(options_.only_db);
      if (only == nullptr) {
        return;
      }
      segment_.only = only->id;
    }
    for (const auto& keyspace : header.keyspaces.keyspaces) {
      if (is_scanned(segment_, keyspace)) {
        for (const auto id : partitions_of(keyspace)) {
          open_.insert(id);
          segment_.partitions.try_emplace(id);
        }
      }
    }
  }

  void scan_log(LogReader& log, const LogReader* previous) {
    if (previous != nullptr && !log.header().hole.empty()) {
      return end_all(log.header().hole, false);
    }
    if (previous != nullptr && previous->size() != log.header().previous_bytes) {
      return end_all(fmt::format("{} has {} bytes instead of {}", previous->path().string(),
                                 previous->size(), log.header().previous_bytes),
                     true);
    }
    log_ = &log;
    log.rewind();
    for (auto offset = log.offset(); !open_.empty();) {
      const auto frame = log.next();
      if (!frame) {
        return end_all(frame.error().detail, true);
      }
      if (!*frame || !report(log.offset() - offset)) {
        return;
      }
      offset = log.offset();
      std::visit([this](const auto& one) { on_frame(one); }, **frame);
    }
  }

  void on_frame(const LogHeader&) {}
  void on_frame(const LogCursor&) {}

  void on_frame(const LogKeyspaces& frame) {
    const auto& known =
        segment_.changes.empty() ? segment_.header.keyspaces : segment_.changes.back().table;
    if (frame.table.version <= known.version) {
      return;
    }
    segment_.changes.push_back({std::min(latest_, frame.time), frame.time, frame.table});
    for (const auto& keyspace : segment_.header.keyspaces.keyspaces) {
      const auto* const same = find_same(frame.table, keyspace);
      for (const auto id : partitions_of(keyspace)) {
        if (same == nullptr) {
          open_.erase(id);
        } else if (open_.contains(id) && same->had(id)) {
          // The switch deleted its last entries, and the children begin with the next base.
          end(id, fmt::format("keyspace '{}' was split", keyspace.name), false);
        }
      }
    }
  }

  void on_frame(const LogEntries& entries) {
    const auto id = entries.last.partition;
    if (!open_.contains(id)) {
      return;
    }
    auto& partition = segment_.partitions.at(id);
    const bool has_begun = partition.last != partition.base_index;
    if (!has_begun && entries.last.index <= partition.base_index) {
      return;
    }
    if (has_begun ? entries.first != partition.last.next()
                  : entries.first > partition.last.next()) {
      return end_before_missing_entry(id);
    }
    if (const auto checked = has_begun ? check(entries) : find_marker(entries); !checked) {
      return end(id, checked.error().detail, true);
    }
    partition.last = entries.last.index;
    if (options_.for_replay || entries.is_notable) {
      partition.frames.push_back({log_, entries});
    }
  }

  // Only read_entries() refuses a newer cluster version.
  Result<void> check(const LogEntries& entries) {
    return entries.cluster_version <= kNewestVersion
               ? log_->check_entries(entries)
               : log_->read_entries(entries).transform([](const auto&) {});
  }

  // The entry after a base is its marker. That proves that the log belongs to this base.
  Result<void> find_marker(const LogEntries& description) {
    const auto& partition = segment_.partitions.at(description.last.partition);
    return log_->read_entries(description).and_then([&](const auto& entries) -> Result<void> {
      const auto entry = std::ranges::find(entries, partition.base_index.next(), &Entry::index);
      const auto marker = entry != entries.end() ? node::BackupMarker::of(*entry) : std::nullopt;
      if (!marker || marker->id != segment_.header.id) {
        return fail(ErrorCode::kCorrupt, "{} does not continue {}", log_->path().string(),
                    segment_.base->path().string());
      }
      segment_.start = std::max(segment_.start, partition.base_offset.to_system(entry->stamp + 1));
      return {};
    });
  }

  void on_frame(const LogConfirmation& confirmation) {
    latest_ = std::max(latest_, confirmation.time);
    const auto id = confirmation.partition;
    if (!open_.contains(id)) {
      return;
    }
    auto& partition = segment_.partitions.at(id);
    if (confirmation.index > partition.last) {
      return end_before_missing_entry(id);
    }
    if (confirmation.index < partition.last || partition.last == partition.base_index) {
      return;
    }
    auto& kept = partition.confirmations;
    const bool repeats = !kept.empty() && kept.back().index == confirmation.index &&
                         kept.back().digest == confirmation.digest;
    if (options_.for_replay && !repeats) {
      kept.push_back(confirmation);
    } else if (repeats && kept.back().time < confirmation.time) {
      kept.back() = confirmation;
    }
    partition.confirmed = std::max(partition.confirmed, confirmation.time);
    if (partition.confirmed >= options_.limit) {
      open_.erase(id);
    }
  }

  // One before the base's marker does not concern this segment.
  void on_frame(const LogHole& hole) {
    if (open_.contains(hole.partition)) {
      const auto& partition = segment_.partitions.at(hole.partition);
      if (partition.last != partition.base_index) {
        end(hole.partition, fmt::format("partition {}: {}", hole.partition.value(), hole.reason),
            false);
      }
    }
  }

  void end_before_missing_entry(PartitionId id) {
    end(id,
        fmt::format("partition {}: the logs lack entry {}", id.value(),
                    segment_.partitions.at(id).last.next().value()),
        false);
  }

  void end(PartitionId id, const std::string& reason, bool is_damage) {
    open_.erase(id);
    segment_.partitions.at(id).hole = reason;
    note_damage(reason, is_damage);
  }

  void end_all(const std::string& reason, bool is_damage) {
    for (auto& [id, partition] : segment_.partitions) {
      partition.hole = open_.contains(id) ? reason : partition.hole;
    }
    open_.clear();
    note_damage(reason, is_damage);
  }

  void note_damage(const std::string& reason, bool is_damage) {
    if (is_damage && segment_.damage.empty()) {
      segment_.damage = reason;
    }
  }

  HistoryFiles& files_;
  const ScanOptions& options_;
  Segment segment_;
  std::set<PartitionId> open_;  // those of which more is wanted
  LogReader* log_ = nullptr;
  WallMs latest_;  // of all confirmations so far
  Result<void> progress_;
};

const PartitionLog& least_confirmed(const Segment& segment, const Keyspace& keyspace) {
  const auto* least = &segment.partitions.at(keyspace.first_partition);
  for (const auto id : partitions_of(keyspace)) {
    const auto& partition = segment.partitions.at(id);
    least = partition.confirmed < least->confirmed ? &partition : least;
  }
  return *least;
}

// The times between the two cannot be restored.
struct SegmentGap {
  WallMs after;
  WallMs before;
  std::string reason;
};

// A dropped keyspace leaves a gap from its last confirmation to the first table without it.
SegmentGap gap_of(const Segment& segment, const Keyspace& keyspace) {
  const auto dropped = segment.dropped_at(keyspace);
  SegmentGap gap{segment.confirmed(keyspace), segment.only ? kEndOfTime : dropped,
                 keyspace.leaderless() ? "" : least_confirmed(segment, keyspace).hole};
  if (gap.reason.empty() && dropped != kEndOfTime) {
    gap.reason = fmt::format("keyspace '{}' was dropped", keyspace.name);
  }
  return gap;
}

}  // namespace

Result<void> read_base(const File& base, const OnBackupFrame& on_frame,
                       const OnBytesRead& on_read) {
  const auto with_name = [&base](const Error& error) {
    return Error{error.code, fmt::format("{}: {}", base.path().string(), error.detail)};
  };
  node::BackupDecoder decoder;
  Bytes piece;
  for (std::uint64_t offset = 0;; offset += piece.size()) {
    if (auto read = base.read(offset, kSegmentReadBytes, piece).and_then([&] {
          return on_read(piece.size());
        });
        !read) {
      return read;
    }
    if (piece.empty()) {
      return decoder.finish().transform_error(with_name);
    }
    decoder.feed(piece);
    for (auto frame = decoder.next(); !frame || *frame; frame = decoder.next()) {
      if (auto passed = frame ? on_frame(**frame) : std::unexpected(with_name(frame.error()));
          !passed) {
        return passed;
      }
    }
  }
}

const Keyspace* find_same(const KeyspaceTable& table, const Keyspace& keyspace) {
  const auto* const found = table.find(keyspace.id);
  const bool is_same =
      found != nullptr && found->original_partition() == keyspace.original_partition();
  return is_same ? found : nullptr;
}

WallMs Segment::confirmed(const Keyspace& keyspace) const {
  if (!keyspace.leaderless()) {
    return least_confirmed(*this, keyspace).confirmed;
  }
  const auto dropped = dropped_at(keyspace);
  return dropped == kEndOfTime ? dropped : dropped.prev();
}

WallMs Segment::dropped_at(const Keyspace& keyspace) const {
  const auto change = std::ranges::find_if(
      changes, [&](const TableChange& one) { return find_same(one.table, keyspace) == nullptr; });
  if (change == changes.end()) {
    return kEndOfTime;
  }
  return partitions.contains(keyspace.first_partition)
             ? std::max(change->before, least_confirmed(*this, keyspace).confirmed.next())
             : change->before;
}

std::vector<Period> Segment::periods() const {
  if (!start) {
    return {};
  }
  std::vector<SegmentGap> gaps;
  for (const auto& keyspace : header.keyspaces.keyspaces) {
    if (is_scanned(*this, keyspace) || only == keyspace.id) {
      gaps.push_back(gap_of(*this, keyspace));
    }
  }
  std::ranges::stable_sort(gaps, {}, &SegmentGap::after);
  std::vector<Period> usable;
  auto from = start;
  for (const auto& gap : gaps) {
    if (from == kEndOfTime || gap.before.prev() <= gap.after) {
      continue;
    }
    if (from <= gap.after) {
      usable.push_back({from, gap.after, gap.reason});
    }
    from = std::max(from, gap.before);
  }
  return usable;
}

std::vector<const KeyspaceTable*> Segment::possible_tables(WallMs time) const {
  std::vector tables{&header.keyspaces};
  for (const auto& change : changes) {
    if (change.before <= time) {
      tables = {&change.table};
    } else if (change.after < time) {
      tables.push_back(&change.table);
    }
  }
  return tables;
}

Result<Segment> scan_segment(HistoryFiles& files, std::uint64_t number,
                             const ScanOptions& options) {
  return SegmentScanner(files, options).scan(number);
}

}  // namespace kvorum::history
