#include "node/replication/ordered/checkpoint/checkpointer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "kv/storage/table.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

// So much log that a restart would apply again calls for an early checkpoint.
constexpr std::size_t kCheckpointLogBytes = std::size_t{128} << 20;

constexpr std::size_t kScarceLogBytes = std::size_t{1} << 20;  // the same while the disk is full

// So does this part of the rows' memory if there is no room: what the disk does not know yet cannot
// leave memory.
constexpr std::size_t kDirtyPart = 8;
constexpr std::size_t kMinDirtyBytes = std::size_t{32} << 10;

// A cursor is reported within one checkpoint of its opening, plus a snapshot or a repair.
constexpr std::size_t kRememberedCheckpoints = 3;

constexpr Duration kHurryAfter = 10s;  // a backup may be waiting
constexpr Duration kMaxEvictionPause = 200ms;
constexpr Duration kPostponement = 10ms;  // while other checkpoints wait for the disk

// With more changes than this many checkpoints take, writes slow down. One more limits them to 50
// MB a second, two more to half of that, and so on.
constexpr std::size_t kUnthrottledCheckpoints = 2;
constexpr Duration kDelayPerByte{20};

}  // namespace

Result<void> Checkpointer::open(const store::Store& store) {
  durable_applied_ = state_.machine->applied();
  remember(current_digests());
  timer_.set(runtime_.now().mono +
             staggered(runtime_.options().checkpoint_interval, runtime_.self(), state_.id));
  rewrite_.open(store);
  return retention_.open(store);
}

CheckpointDigests Checkpointer::current_digests() const {
  const auto& machine = *state_.machine;
  return {machine.generation(), machine.applied(), machine.log_time(), machine.state_digest(),
          machine.digest()};
}

void Checkpointer::remember(const CheckpointDigests& written) {
  if (written_.size() == kRememberedCheckpoints) {
    written_.erase(written_.begin());
  }
  written_.push_back(written);
}

std::optional<CheckpointDigests> Checkpointer::digests_of(const kv::Machine::Record& record) const {
  const auto is_same = [&record](const CheckpointDigests& known) {
    return known.generation == record.generation && known.applied == record.applied &&
           known.state == record.digest.value_or(known.state);
  };
  const auto found = std::find_if(written_.rbegin(), written_.rend(), is_same);
  if (found != written_.rend()) {
    return *found;
  }
  return writer_ && is_same(begun_) ? std::optional(begun_) : std::nullopt;
}

bool Checkpointer::has_changes() const {
  const auto& machine = *state_.machine;
  return machine.applied() != durable_applied_ || is_forced_ ||
         (durable_applied_ && machine.has_stored_digest() != stores_digests_);
}

// Chunks count half: few changes make many bytes, which are copied faster than short records.
std::size_t Checkpointer::dirty_weight() const {
  return state_.machine->dirty_bytes() - state_.machine->dirty_chunk_bytes() / 2;
}

bool Checkpointer::has_much_to_write() const {
  const auto& machine = *state_.machine;
  const auto dirty = machine.dirty_bytes();
  const auto plan = memory_.plan();
  return dirty_weight() >= plan.checkpoint_bytes ||
         replay_.bytes() >= (disk_.is_low() ? kScarceLogBytes : kCheckpointLogBytes) ||
         replay_.should_shrink(plan.replay_bytes) ||
         (dirty >= kMinDirtyBytes + machine.memory_bytes() / kDirtyPart &&
          memory_.available_to(state_.id) == 0);
}

void Checkpointer::set_mirror(CheckpointMirror* mirror) {
  mirror_ = mirror;
  state_.machine->end_child_digests();
}

void Checkpointer::allow_rewrites(bool on) {
  on = on && mirror_ == nullptr;
  const bool is_awaited = newest() < checkpoint_wanted_ || needs_checkpoint_;
  allows_rewrites_ = on && state_.id != kMetaPartition && !is_awaited;
  if (!rewrite_.is_active()) {
    return;
  }
  const bool lacks_room = !policy_.has_room() || policy_.has_skipped_too_much(200);
  if ((!on && !KVORUM_MUTANT(kRewriteWhileReplaced)) ||
      (is_awaited && !KVORUM_MUTANT(kRewriteWhileAwaited)) ||
      (lacks_room && !KVORUM_MUTANT(kRewriteWithoutRoom))) {
    rewrite_.abandon();
  } else if (policy_.has_skipped_too_much(125)) {
    rewrite_.hurry();
  }
}

bool Checkpointer::prepare_backup() {
  if (writer_) {
    writer_->hurry();
  } else if (rewrite_.is_active()) {
    rewrite_.hurry();
  } else if (allows_rewrites_ && policy_.can_rewrite() &&
             policy_.next_step(true) == RewriteStep::kRewrite) {
    timer_.set(runtime_.now().mono);
  } else {
    return false;
  }
  return true;
}

// Returns whether the checkpoint that is due is skipped for a rewrite, which begins now or later.
bool Checkpointer::prefers_rewrite(Now now) {
  if (!allows_rewrites_ || needs_checkpoint_ || !policy_.can_rewrite()) {
    return false;
  }
  if (timer_.is_due(now.mono) && policy_.renew_interval()) {
    retention_.on_checkpoint();
    timer_.set(now.mono + runtime_.options().checkpoint_interval);
  }
  if (const auto step = policy_.next_step(timer_.is_due(now.mono)); step != RewriteStep::kRewrite) {
    return step == RewriteStep::kWait;
  }
  if (!rewrite_.may_begin()) {
    timer_.set(timer_.is_due(now.mono) ? now.mono + kPostponement : timer_.at());
    return !policy_.has_skipped_too_much(125);
  }
  if (policy_.attempt()) {
    retention_.on_checkpoint();
    rewrite_.begin(now.mono);
  }
  return rewrite_.is_active();
}

void Checkpointer::begin_if_due(bool allowed, Now now) {
  const auto& machine = *state_.machine;
  if (rewrite_.is_active()) {
    if (allowed && rewrite_.is_complete()) {
      rewrite_.finish();
      timer_.set(now.mono + runtime_.options().checkpoint_interval);
      writing_.set(machine.dirty_bytes() - machine.table().copied_bytes());
      begin({}, now);
    }
    return;
  }
  if (writer_ && writer_->is_stuck(now.mono) && allowed && newest() < machine.applied()) {
    writing_.set(writing_.bytes() + machine.dirty_bytes());
    return begin(writer_->take_unwritten(), now);
  }
  const bool is_large = has_much_to_write();
  const bool is_required = newest() < checkpoint_wanted_;
  // A backup holds each partition until its checkpoint begins, so those do not take turns if all
  // fit in memory.
  const bool is_crowded =
      writing_.total() >= memory_.plan().writing_bytes && !(is_required && policy_.has_room());
  if (writer_) {
    const bool delays_others =
        is_crowded && (!policy_.has_room() ||
                       replay_.total() - replay_.bytes() >= memory_.plan().checkpoint_bytes);
    // No value is evicted until it is written.
    if (is_large || is_required || delays_others || now.mono - began_at_ >= kHurryAfter ||
        memory_.available_to(state_.id) == 0) {
      writer_->hurry();
    }
    return;
  }
  const bool is_requested = is_required || timer_.is_due(now.mono);
  if ((!is_large && !is_requested) || (mirror_ != nullptr && mirror_->is_behind()) ||
      (allowed && has_changes() && prefers_rewrite(now))) {
    return;
  }
  const auto step = next_checkpoint_step(
      {.is_requested = is_requested,
       .is_evicting = now.mono < evict_until_ && memory_.available_to(state_.id) == 0,
       .has_changes = allowed && has_changes(),
       .is_crowded = is_crowded && state_.id != kMetaPartition});
  // All replicas reach a size limit together, so their timers must move apart again.
  const auto usual = runtime_.options().checkpoint_interval;
  const auto interval =
      is_large ? usual / 2 + staggered(usual / 2, runtime_.self(), state_.id) : usual;
  timer_.set(step == CheckpointStep::kAwaitEviction ? std::min(timer_.at(), evict_until_)
             : step == CheckpointStep::kPostpone    ? now.mono + kPostponement
                                                    : now.mono + interval);
  needs_checkpoint_ = needs_checkpoint_ && step != CheckpointStep::kSkip;
  // Without room, the log keeps the changes.
  if (step == CheckpointStep::kBegin && disk_.has_room(machine.dirty_bytes())) {
    writing_.set(machine.dirty_bytes());
    begin({}, now);
  }
}

void Checkpointer::begin(store::Batch unwritten, Now now) {
  replay_.set(0);
  needs_checkpoint_ = is_forced_ = false;
  policy_.reset();
  begun_ = current_digests();
  state_.machine->begin_checkpoint(raft::encode(state_.config), stores_digests_);
  writer_.emplace(runtime_, disk_, state_, on_timer_, std::move(unwritten));
  if (mirror_ != nullptr) {
    mirror_->on_checkpoint_begun(*state_.machine, begun_, writer_->share());
  }
  began_at_ = now.mono;
  state_.first_record.reset();
  retention_.on_checkpoint();
}

Index Checkpointer::on_written() {
  CHECK(writer_.has_value());
  const auto index = writer_->index();
  if (index >= durable_applied_) {
    durable_applied_ = index;
    remember(begun_);
  }
  writer_.reset();
  if (mirror_ != nullptr) {
    mirror_->on_checkpoint_written();
  }
  const auto now = runtime_.now().mono;
  evict_until_ = now + std::min(now - began_at_, kMaxEvictionPause);
  writing_.set(0);
  return index;
}

Duration Checkpointer::write_delay(const Entry& entry) const {
  if (!writer_) {
    return {};
  }
  const auto limit = memory_.plan().checkpoint_bytes;
  const auto backlog = dirty_weight();
  const auto excess = backlog - std::min(backlog, kUnthrottledCheckpoints * limit);
  const auto delayed_bytes = entry.byte_size() * excess / limit;
  return kDelayPerByte * static_cast<std::int64_t>(delayed_bytes);
}

bool Checkpointer::is_overrun() const {
  return dirty_weight() >= kUnthrottledCheckpoints * memory_.plan().checkpoint_bytes &&
         writing_.total() > 0 && !disk_.is_low() && memory_.is_overrun();
}

void Checkpointer::on_state_replaced() {
  durable_applied_ = state_.machine->applied();
  remember(current_digests());
  replay_.set(0);
  policy_.reset();
  rewrite_.on_state_replaced();
  retention_.on_state_replaced();
}

}  // namespace kvorum::node
