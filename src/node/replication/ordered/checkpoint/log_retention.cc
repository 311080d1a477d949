#include "node/replication/ordered/checkpoint/log_retention.h"

#include <algorithm>

#include "base/mutant.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

// A follower needs all entries that are written while it receives a snapshot.
constexpr std::uint64_t kTransferLogFactor = 16;

}  // namespace

Result<void> LogRetention::open(const store::Store& store) {
  const auto extent = store.log(state_.id);
  if (!extent) {
    return std::unexpected(extent.error());
  }
  const auto applied = state_.machine->applied();
  const auto behind = [&](Index index) {
    return store.log_bytes(state_.id, index.next(), applied);
  };
  log_bytes_ = behind(extent->base);
  if (extent->base < applied) {
    marks_.push_back({extent->base, extent->base_term, 0, runtime_.now().mono});
  }
  if (log_bytes_ > runtime_.options().log_keep_bytes) {
    auto last = extent->base;  // that has so much behind it
    for (auto end = applied; last.next() < end;) {
      const Index middle(last.value() + (end - last) / 2);
      (behind(middle) >= runtime_.options().log_keep_bytes ? last : end) = middle;
    }
    const auto term = store.term_at(state_.id, last);
    if (!term) {
      return std::unexpected(term.error());
    }
    marks_.push_back({last, *term, log_bytes_ - behind(last), runtime_.now().mono});
  }
  on_checkpoint();
  return {};
}

void LogRetention::trim_log_cache(raft::Raft& raft) {
  const auto limit = memory_.plan().log_cache_bytes;
  const auto excess = log_cache_.total() - std::min(log_cache_.total(), limit);
  const auto keep = log_cache_.bytes() - std::min(log_cache_.bytes(), excess);
  log_cache_.set(raft.trim_window(log_cache_.should_shrink(limit) ? keep : limit));
}

std::size_t LogRetention::keep_history(std::size_t usual_cut) {
  const auto since =
      disk_.is_low() || state_.id == kMetaPartition ? Instant::max() : disk_.kept_log().since;
  auto cut = usual_cut;
  while (cut > 0 && marks_[cut].applied_by > since) {
    --cut;
  }
  const auto& options = runtime_.options();
  for (; cut < usual_cut; ++cut) {
    kept_bytes_.set(marks_[usual_cut].log_bytes - marks_[cut].log_bytes);
    kept_entries_.set(marks_[usual_cut].applied - marks_[cut].applied);
    if (!kept_bytes_.should_shrink(options.history_keep_bytes) &&
        !kept_entries_.should_shrink(KeptLog::max_entries(options.memory_budget))) {
      return cut;
    }
  }
  kept_bytes_.set(0);
  kept_entries_.set(0);
  return cut;
}

std::optional<raft::Compacted> LogRetention::compact(Index durable, store::Batch& batch) {
  const bool has_transfer = runtime_.now().mono < transfer_until_;
  const auto usual = runtime_.options().log_keep_bytes;
  const auto keep = disk_.is_low() ? 0
                    : has_transfer ? snapshot_lag_ + kTransferLogFactor * usual
                                   : usual;
  std::size_t cut = 0;
  for (std::size_t i = 0; i < marks_.size(); ++i) {
    if (marks_[i].applied <= durable || KVORUM_MUTANT(kTruncateEarly)) {
      const auto behind = log_bytes_ - marks_[i].log_bytes;
      cut = behind >= keep ? i : cut;
      snapshot_lag_ = has_transfer ? snapshot_lag_ : behind;
    }
  }
  cut = keep_history(cut);
  if (cut == 0) {
    return std::nullopt;
  }
  const auto& mark = marks_[cut];
  batch.operations.push_back(store::CompactLog{state_.id, mark.applied.next(), mark.term});
  const raft::Compacted compacted{mark.applied.next(), mark.term};
  marks_.erase(marks_.begin(), marks_.begin() + static_cast<std::ptrdiff_t>(cut));
  return compacted;
}

}  // namespace kvorum::node
