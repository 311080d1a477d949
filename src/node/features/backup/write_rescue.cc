#include "node/features/backup/write_rescue.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/base/write_archive.h"
#include "node/features/backup/rdb_layout.h"
#include "rdb/writer.h"

namespace kvorum::node {
namespace {

constexpr Duration kRescueSliceInterval = 1ms;
constexpr Duration kRescueRetryInterval = 10s;
constexpr std::size_t kRescueSliceKeys = 2048;  // examined
constexpr std::size_t kRescueSliceBytes = std::size_t{1} << 20;
constexpr std::size_t kRescueFetches = 32;
// With a key appended. An RDB file cannot express a deletion.
constexpr ByteView kDeletedKeyProperty = "%kvorum-deleted:";

bool is_unstable_write(const Dot& dot, NodeId self, const dynamo::Context& cut) {
  return dot.replica.node == self && !cut.covers(dot);
}

// An RDB file has one value per key, so each older sibling gets a key of its own.
void put_unstable_siblings(ByteView key, dynamo::Row row, NodeId self, const dynamo::Context& cut,
                           Bytes& records, Bytes& deletions) {
  auto siblings = std::exchange(row.siblings, {});
  std::ranges::sort(siblings, std::greater(), &dynamo::Sibling::stamp);
  std::size_t count = 0;
  for (auto& sibling : siblings) {
    if (!is_unstable_write(sibling.dot, self, cut)) {
      continue;
    }
    if (sibling.deleted) {
      rdb::put_property(deletions, Bytes(kDeletedKeyProperty).append(key));
      continue;
    }
    row.siblings.clear();
    row.siblings.push_back(std::move(sibling));
    Bytes encoded;
    dynamo::encode(row, encoded);
    put_bytes(records, ++count == 1 ? Bytes(key) : fmt::format("{}:sibling:{}", key, count));
    put_bytes(records, encoded);
  }
}

}  // namespace

void WriteRescue::drain() {
  auto& fencing = deps_.leaderless.fencing;
  const auto fenced = fencing.unsaved_replica();
  if (!fenced) {
    job_.reset();
    return next_slice_.cancel();
  }
  const auto now = deps_.runtime.now().mono;
  if (next_slice_.is_pending() && now < next_slice_.at()) {
    return;
  }
  next_slice_.set(now + kRescueSliceInterval);
  auto result = deps_.runtime.options().write_archive->poll();
  if (!result) {
    return;
  }
  if (!job_ || job_->fenced != fenced) {
    job_ = Job{fenced};
    std::ranges::copy_if(deps_.leaderless.replica.table().keyspaces,
                         std::back_inserter(job_->keyspaces), &Keyspace::leaderless);
  }
  if (*result && job_->keyspaces.empty()) {
    return fencing.on_saved();
  }
  if (const auto saved = result->and_then([this] { return save_slice(*job_); }); !saved) {
    deps_.runtime.log(LogLevel::kWarn,
                      fmt::format("the fenced replica keeps its data until it can save its "
                                  "unreplicated writes: {}",
                                  saved.error().detail));
    job_.reset();
    next_slice_.set(now + kRescueRetryInterval);
  }
}

Result<void> WriteRescue::save_slice(Job& job) {
  const auto& keyspace = job.keyspaces.front();
  if (job.partition == keyspace.partitions) {
    if (job.has_file) {
      Bytes end;
      put_fixed(end, rdb::Opcode::kEnd);
      put_fixed(end, std::uint64_t{0});  // no checksum
      append(job, std::move(end), true);
    }
    job.keyspaces.pop_front();
    job.partition = 0;
    return {};
  }
  const PartitionId partition(keyspace.first_partition.value() + job.partition);
  if (job.keys.empty()) {
    find_keys(job, partition);
  }
  Bytes piece;
  if (auto put = put_keys(job, partition, piece); !put) {
    return put;
  }
  if (!piece.empty()) {
    append(job, std::move(piece), false);
  }
  if (job.keys.empty() && job.range == dynamo::Table::kLastLevelRanges) {
    ++job.partition;
    job.range = 0;
  }
  return {};
}

// A mergeable record is saved whole if it has such a write.
void WriteRescue::find_keys(Job& job, PartitionId partition) {
  using dynamo::Table;
  const auto& core = deps_.leaderless.replica.core();
  const auto* table = core.table(partition);
  if (table == nullptr) {
    job.range = Table::kLastLevelRanges;
    return;
  }
  const auto cut = core.stable_cut(partition);
  const auto self = deps_.runtime.self();
  const bool merges = job.keyspaces.front().conflict == Conflict::kMerge;
  const auto is_unstable = [&](const dynamo::Context::Seen& seen) {
    return is_unstable_write({seen.replica, seen.counter}, self, cut);
  };
  const auto is_unstable_sibling = [&](const dynamo::Sibling& sibling) {
    return is_unstable_write(sibling.dot, self, cut);
  };
  std::size_t examined = 0;
  for (; examined < kRescueSliceKeys && job.range < Table::kLastLevelRanges; ++job.range) {
    table->each_versions(
        {Table::kDepth, job.range}, [](ByteView) { return true; },
        [&](ByteView key, const dynamo::Row& row) {
          ++examined;
          if (merges ? std::ranges::any_of(row.context.seen(), is_unstable)
                     : std::ranges::any_of(row.siblings, is_unstable_sibling)) {
            job.keys.emplace_back(key);
          }
        });
  }
}

// Keys whose values are on disk stay in the job until they have been fetched.
Result<void> WriteRescue::put_keys(Job& job, PartitionId partition, Bytes& out) {
  auto& replica = deps_.leaderless.replica;
  const auto* table = replica.core().table(partition);
  if (table == nullptr || job.keys.empty()) {
    job.keys.clear();
    return {};
  }
  const auto& keyspace = job.keyspaces.front();
  const auto cut = replica.core().stable_cut(partition);
  Bytes records;
  Bytes scratch;
  std::size_t fetches = 0;
  std::erase_if(job.keys, [&](const Bytes& key) {
    if (records.size() >= kRescueSliceBytes || fetches == kRescueFetches) {
      return false;
    }
    if (!replica.fetch_values(partition, key)) {
      ++fetches;
      return false;
    }
    const auto* row = table->find(key);
    if (row == nullptr || row->siblings.empty()) {
      return true;
    }
    if (keyspace.conflict != Conflict::kMerge) {
      put_unstable_siblings(key, *row, deps_.runtime.self(), cut, records, out);
    } else if (row->siblings.front().deleted) {
      rdb::put_property(out, Bytes(kDeletedKeyProperty).append(key));
    } else {
      scratch.clear();
      put_bytes(records, key);
      put_bytes(records, table->item(key).row(scratch));
    }
    return true;
  });
  KeyspaceTable saved;
  saved.keyspaces = {keyspace};
  const auto& clock = deps_.cluster.clock;
  return RdbLayout::plan(saved, {{keyspace.name, 0}}, {}).and_then([&](RdbLayout layout) {
    return layout.put_keys(partition, records, clock.system_time(), clock.offset(), out, true);
  });
}

// A second attempt for the same replica replaces the files of the first.
void WriteRescue::append(Job& job, Bytes piece, bool is_last) {
  const bool is_first = !std::exchange(job.has_file, !is_last);
  if (is_first) {
    Bytes header(rdb::kFileSignature);
    put_fixed(header, rdb::Opcode::kDatabase);
    rdb::put_length(header, 0);
    piece.insert(0, header);
  }
  deps_.runtime.options().write_archive->append(
      fmt::format("{}-{:016x}", job.keyspaces.front().name, job.fenced.value()), std::move(piece),
      is_first, is_last);
}

}  // namespace kvorum::node
