#include "node/replication/ordered/checkpoint/rewrite.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "kv/storage/rewriter.h"
#include "node/base/options.h"

namespace kvorum::node {
namespace {

// In each period, it gets this part of a work slice: by default, about 500 short records.
constexpr Duration kRewritePeriod = std::chrono::microseconds(1000);
constexpr std::int64_t kRewriteSlicePart = 16;
constexpr std::size_t kMaxRewriteParts = 8;  // while the logs grow fast
constexpr std::size_t kMaxUnwrittenSlices = 16;

// Beyond those that FLUSHDB, a repair and the next snapshot take.
Generation generation_of_rewrite(Generation current) {
  constexpr std::uint64_t kBlock = std::uint64_t{1} << 32;
  return Generation((current.value() / kBlock + (KVORUM_MUTANT(kRewriteReachable) ? 1 : 2)) *
                    kBlock);
}

}  // namespace

void Rewrite::open(const store::Store& store) {
  copy_ = generation_of_rewrite(state_.machine->generation());
  has_staged_ = store.rows(state_.id, copy_)->valid() && !KVORUM_MUTANT(kRewriteLeftAtStart);
}

void Rewrite::begin(Instant now) {
  CHECK(!is_active() && !has_staged_);
  state_.machine->begin_rewrite();
  copy_ = generation_of_rewrite(state_.machine->generation());
  step_ = Step::kCopying;
  is_urgent_ = false;
  turn_.set(1);
  next_slice_ = now;
  timer_.set(now);
}

void Rewrite::abandon() {
  if (step_ == Step::kCopying || step_ == Step::kCopied) {
    step_ = Step::kAbandoned;
    timer_.set(runtime_.now().mono);
  }
}

void Rewrite::end() {
  step_ = Step::kIdle;
  turn_.set(0);
  timer_.cancel();
}

void Rewrite::on_state_replaced() { end(); }

bool Rewrite::is_slice_due(Instant now) {
  if (step_ != Step::kCopying || unwritten_slices_ >= kMaxUnwrittenSlices || slice_.count() > 0) {
    return step_ == Step::kAbandoned;
  }
  const auto due_at =
      is_urgent_ ? next_slice_ : std::max(next_slice_, runtime_.pacer().ready_at(Pacer::kRewrite));
  if (now < due_at) {
    timer_.set(due_at);
  }
  return now >= due_at;
}

void Rewrite::run_slice(Instant now) {
  auto* const rewriter = state_.machine->rewriter();
  if (rewriter == nullptr || step_ == Step::kAbandoned) {
    state_.machine->cancel_rewrite();
    end();
    return timer_.set(now);  // for the checkpoint that is waiting
  }
  next_slice_ = now + kRewritePeriod;
  timer_.set(next_slice_);
  auto& pacer = runtime_.pacer();
  const auto owed_parts = pacer.credit(Pacer::kRewrite) / Pacer::kSmallChunkBytes;
  const auto parts =
      is_urgent_ ? kMaxRewriteParts : std::clamp<std::size_t>(owed_parts, 1, kMaxRewriteParts);
  const auto part_ns = runtime_.options().work_slice.count() / kRewriteSlicePart;
  store::RowChanges slice;
  const bool is_done = rewriter->copy(part_ns * static_cast<std::int64_t>(parts), slice);
  pacer.on_chunk(Pacer::kRewrite, slice.bytes(), now);
  if (step_ == Step::kCopying) {  // it may have been abandoned while the slice was suspended
    slice_ = std::move(slice);
    step_ = is_done ? Step::kCopied : step_;
  }
}

bool Rewrite::drain(store::Batch& batch) {
  if (step_ == Step::kIdle || step_ == Step::kAbandoned) {
    if (std::exchange(has_staged_, false)) {
      batch.operations.emplace_back(store::DropGeneration{state_.id, copy_});
    }
    slice_ = {};
    return false;
  }
  if (slice_.count() == 0 && has_staged_) {
    return false;
  }
  const auto staging =
      std::exchange(has_staged_, true) ? store::Staging::kNext : store::Staging::kFirst;
  batch.operations.emplace_back(
      store::ChangeRows{state_.id, copy_, std::exchange(slice_, {}), staging});
  ++unwritten_slices_;
  return true;
}

bool Rewrite::is_complete() {
  if (step_ != Step::kCopied || slice_.count() > 0) {
    return false;
  }
  const auto* const rewriter = state_.machine->rewriter();
  if (rewriter != nullptr && (rewriter->is_intact() || KVORUM_MUTANT(kRewriteUnchecked))) {
    return true;
  }
  if (rewriter != nullptr) {
    runtime_.log(LogLevel::kWarn,
                 fmt::format("partition {}: the data in memory does not match its digest, so it "
                             "does not replace the data on disk",
                             state_.id.value()));
  }
  abandon();
  return false;
}

void Rewrite::finish() {
  state_.machine->finish_rewrite(copy_);
  has_staged_ = false;
  end();
}

}  // namespace kvorum::node
