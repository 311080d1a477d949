#include "node/replication/ordered/checkpoint/rewrite_policy.h"

#include "base/mutant.h"
#include "kv/storage/rewriter.h"

namespace kvorum::node {
namespace {

// Checkpoints are skipped only while one interval logs so many times Options::rewrite_bytes.
constexpr std::size_t kBusyLogFactor = 2;
// So many changes end that. It limits the checkpoint that follows an abandoned rewrite.
constexpr std::uint64_t kMaxSkippedBytes = std::uint64_t{1} << 30;
constexpr std::size_t kStoredKeyOverhead = 12;
constexpr std::int64_t kPercentSteps = 1024;

}  // namespace

// Multiples of the golden ratio are spread evenly however many there are.
Duration staggered(Duration interval, NodeId node, PartitionId partition) {
  constexpr std::int64_t kSteps = 1024;
  constexpr std::int64_t kGolden = 633;
  const auto number = std::int64_t{node.value()} + 7 * std::int64_t{partition.value()};
  return interval - interval / kSteps * (number * kGolden % kSteps);
}

bool RewritePolicy::has_room() const {
  const auto budget = runtime_.options().memory_budget;
  return !disk_.is_low() &&
         (budget == 0 || memory_.used() <= budget / 2 || KVORUM_MUTANT(kRewriteOfColdValues));
}

bool RewritePolicy::has_skipped_too_much(std::uint64_t percent) const {
  // A quarter is left for the log that is written during the rewrite.
  return replay_.should_shrink(memory_.plan().replay_bytes / 400 * 3 * percent) ||
         state_.machine->dirty_bytes() >= kMaxSkippedBytes / 100 * percent;
}

bool RewritePolicy::can_rewrite() {
  const auto& machine = *state_.machine;
  const auto bytes = machine.table().logical_bytes();
  // The switch writes all changed chunks, so a rewrite saves nothing on them.
  if (has_attempted_ || bytes < runtime_.options().rewrite_bytes ||
      bytes > kRewriteGain * kMaxSkippedBytes ||
      (machine.cold() > 0 && !KVORUM_MUTANT(kRewriteOfColdValues)) ||
      machine.stored_generation() != machine.generation() ||
      2 * machine.dirty_chunk_bytes() > machine.dirty_bytes() || !has_room() ||
      !disk_.can_spare(2 * memory_.used())) {
    return false;
  }
  can_sort_ = can_sort_ ? *can_sort_ : kv::Rewriter::can_sort(machine.table());
  return *can_sort_;
}

bool RewritePolicy::renew_interval() {
  if (replay_.bytes() - replay_at_interval_ < kBusyLogFactor * runtime_.options().rewrite_bytes) {
    return false;
  }
  replay_at_interval_ = replay_.bytes();
  return true;
}

RewriteStep RewritePolicy::next_step(bool is_interval_over) const {
  const auto& table = state_.machine->table();
  const auto log = replay_.bytes();
  const auto data =
      table.logical_bytes() - table.size() * (kv::Table::kKeyOverhead - kStoredKeyOverhead);
  // Between 1.25 and 1.75 times the data, so that replicas and partitions take turns.
  const auto percent =
      125 +
      staggered(Duration(kPercentSteps), runtime_.self(), state_.id).count() * 50 / kPercentSteps;
  const bool is_log_full =
      log >= data / 100 * static_cast<std::uint64_t>(percent) || has_skipped_too_much(100);
  return next_rewrite_step({.data = data,
                            .changed = table.dirty_bytes(),
                            .log = log,
                            .may_wait = !is_interval_over && !is_log_full});
}

bool RewritePolicy::attempt() {
  has_attempted_ = true;
  // A slot may have grown while checkpoints were skipped.
  return kv::Rewriter::can_sort(state_.machine->table());
}

void RewritePolicy::reset() {
  has_attempted_ = false;
  can_sort_.reset();
  replay_at_interval_ = 0;
}

}  // namespace kvorum::node
