#include "node/control/split/copies.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/codec.h"
#include "model/keyspaces/partitions.h"
#include "model/keyspaces/split.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// The ids of the children that may have records. The store lists no partition that has only those.
constexpr ByteView kSplitChildrenRecord = "split-children";

}  // namespace

Result<void> SplitCopies::open(const store::Store& store) {
  const auto record = store.record(kSplitChildrenRecord);
  if (!record) {
    return std::unexpected(record.error());
  }
  const auto ids = record->value_or(Bytes());
  on_metadata();
  for (Reader reader(ids); !reader.done();) {
    const PartitionId child(reader.fixed<PartitionId::rep>());
    const auto bytes = store.partition_record(child);
    if (!bytes) {
      return std::unexpected(bytes.error());
    }
    auto state = bytes->and_then(kv::Machine::decode);
    if (!reader.ok() || state.has_value() != bytes->has_value()) {
      return fail(ErrorCode::kCorrupt, "the records of an unfinished split are damaged");
    }
    // PartitionLifecycle opens or drops a stored child that is no longer reserved.
    if (const auto next = parents_.upper_bound(child); !state) {
      dropped_.push_back(child);
    } else if (next != parents_.begin() && child.value() - std::prev(next)->first.value() <
                                               std::prev(next)->second.division.children.size()) {
      std::prev(next)->second.records.push_back(std::move(*state));
    }
  }
  has_new_children_ = has_new_children_ || !ids.empty();
  has_work_ = has_new_children_;
  return {};
}

void SplitCopies::on_metadata() {
  std::set<PartitionId> wanted;
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (!keyspace.split || !keyspace.split->is_running()) {
      continue;
    }
    const PartitionRange all(keyspace.split->first_child, keyspace.split->partitions);
    for (const auto id : partitions_of(keyspace)) {
      if (deps_.partitions.find(id) != nullptr) {
        const auto children = children_of(keyspace, id);
        wanted.insert(children[0]);
        has_new_children_ |= parents_.try_emplace(children[0], Parent{{id, children, all}}).second;
      }
    }
  }
  for (auto at = parents_.begin(); at != parents_.end();) {
    if (wanted.contains(at->first)) {
      ++at;
    } else {
      end(at->second);
      at = parents_.erase(at);
      has_new_children_ = true;
    }
  }
  has_work_ = has_work_ || has_new_children_;
}

void SplitCopies::end(Parent& parent) {
  if (parent.records.empty() ||
      deps_.metadata.keyspace_of(parent.division.children[0]) == nullptr) {
    return discard_copy(parent);
  }
  const auto* const partition = deps_.partitions.find(parent.division.parent);
  const bool matches_memory =
      parent.copy != nullptr && partition != nullptr && !parent.copy->is_outdated(*partition);
  switched_.push_back({parent.division, std::move(parent.records),
                       matches_memory ? parent.copy->key_digests() : std::vector<std::uint64_t>()});
  stop_copy(parent);
}

// One parent is copied at a time, which limits the memory for the steps.
void SplitCopies::work(store::Batch& batch, Output& out) {
  bool may_begin = true;
  for (auto& [first_child, parent] : parents_) {
    if (!parent.records.empty()) {
      continue;
    }
    if (parent.failure.empty()) {
      advance(parent, may_begin, out);
    }
    may_begin = may_begin && parent.copy != nullptr && parent.copy->state() == CopyState::kReady;
  }
  persist(batch);
  for (auto& reader : std::exchange(released_, {})) {
    out.fetches.emplace_back(ReaderJob{std::move(reader), ReaderJob::kClose});
  }
  has_work_ = !parents_.empty();
}

void SplitCopies::advance(Parent& parent, bool may_begin, Output& out) {
  const auto id = parent.division.parent;
  auto* const partition = deps_.partitions.find(id);
  if (parent.copy != nullptr && (partition == nullptr || parent.copy->is_outdated(*partition))) {
    deps_.runtime.log(LogLevel::kInfo,
                      fmt::format("partition {}: the copy for the split starts again", id.value()));
    discard_copy(parent);
  }
  if (partition == nullptr) {
    return;
  }
  Result<void> status;
  if (deps_.disk.is_low()) {
    status = fail(ErrorCode::kDiskFull, "disk space is low");
  } else if (parent.copy != nullptr) {
    status = parent.copy->drain(*partition, out);
  } else if (may_begin && ReplicaCopy::can_copy(*partition)) {
    parent.copy = std::make_unique<ReplicaCopy>(deps_.runtime, parent.division, *partition);
  }
  if (!status) {
    parent.failure = status.error().detail.substr(0, CopyReport::kMaxFailureBytes);
    deps_.runtime.log(
        LogLevel::kWarn,
        fmt::format("partition {}: the copy for the split failed: {}", id.value(), parent.failure),
        status.error().code == ErrorCode::kCorrupt ? LogEvent::kWrongSplitCopy : LogEvent::kOther);
    discard_copy(parent);
  }
}

void SplitCopies::stop_copy(Parent& parent) {
  if (const auto copy = std::exchange(parent.copy, nullptr)) {
    std::ranges::move(copy->stop(deps_.partitions.find(parent.division.parent)),
                      std::back_inserter(released_));
  }
}

void SplitCopies::discard_copy(Parent& parent) {
  if (parent.copy != nullptr || !parent.records.empty()) {
    for (const auto child : parent.division.children) {
      dropped_.push_back(child);
    }
  }
  stop_copy(parent);
}

// A copy writes nothing before its first checkpoint is written, so this batch precedes its records.
void SplitCopies::persist(store::Batch& batch) {
  for (const auto child : std::exchange(dropped_, {})) {
    batch.operations.emplace_back(store::DropPartition{child});
  }
  if (std::exchange(has_new_children_, false)) {
    Bytes ids;
    for (const auto& [first_child, parent] : parents_) {
      for (const auto child : parent.division.children) {
        put_fixed(ids, child.value());
      }
    }
    batch.operations.emplace_back(store::PutRecord{Bytes(kSplitChildrenRecord), std::move(ids)});
    batch.sync = true;
  }
}

void SplitCopies::on_read(ReaderDone done) {
  const auto takes = [&done](auto& entry) {
    return entry.second.copy != nullptr && entry.second.copy->on_read(done);
  };
  if (!std::ranges::any_of(parents_, takes)) {
    released_.push_back(std::move(done.reader));
    has_work_ = true;
  }
}

void SplitCopies::on_written(const IngestDone& done) {
  const auto found = parents_.find(done.partition);
  if (found != parents_.end() && found->second.copy != nullptr) {
    auto& parent = found->second;
    parent.copy->on_written(done);
    if (parent.copy->state() == CopyState::kStored) {
      parent.records = parent.copy->records();
    }
  }
}

std::vector<CopyReport> SplitCopies::reports() const {
  std::vector<CopyReport> all;
  all.reserve(parents_.size());
  for (const auto& [first_child, parent] : parents_) {
    auto state = parent.failure.empty() ? CopyState::kCopying : CopyState::kFailed;
    if (!parent.records.empty()) {
      state = CopyState::kStored;
    } else if (parent.copy != nullptr) {
      state = parent.copy->state();
    }
    all.push_back({parent.division.parent, parent.division.keyspace[0], state, parent.failure});
  }
  return all;
}

}  // namespace kvorum::node
