#include "node/replication/ordered/proposer.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/entry.h"
#include "node/base/cluster/version_marker.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

// While runs are in flight, what clients send gathers for the next one (overlap.h): under load
// fewer and larger entries, messages and syncs.
constexpr std::size_t kGatherBytes = std::size_t{16} << 10;  // that do not wait in any case

// A follower that hears nothing of its runs sends them again. They may only be slow because they
// are long, so each time it waits twice as long, up to so many times its first wait.
constexpr int kResendMost = 8;
// Long runs get more time from the start, because each resend adds a copy to every replica's log.
constexpr Duration kResendWaitPerMiB = 200ms;
constexpr Duration kMaxResendWaitForSize = 2s;
constexpr Duration kMaxProposalDelay = 100ms;

}  // namespace

void Proposer::share_commits(std::shared_ptr<GroupCommit>& shared) {
  if (shared == nullptr) {
    shared = commit_;
  } else if (shared != commit_) {
    commit_ = shared;
    round_.reset();
    outbox_.count_in(commit_->submitted());
  }
}

void Proposer::on_forward(const Forward& forward) {
  // Anyone may be asked by mistake; a node that does not lead drops it and the sender sends again.
  if (group_.raft().role() == raft::Role::kLeader) {
    if (delay_.is_pending()) {
      if (delayed_.should_shrink(backlog_limit(runtime_.options().memory_budget))) {
        return;
      }
      delayed_.set(delayed_.bytes() + forward.runs->size());
    }
    auto& taken = forwarded_.emplace_back(Forwarded{forward.runs, forward.from});
    if (auto accepted = reject_unsupported(*forward.runs, taken.needs_evaluation)) {
      taken.runs = share(std::move(*accepted));
    }
  }
}

void Proposer::on_transfer(NodeId peer, Now now) {
  if (peer == sent_to_ && resend_timer_.is_set()) {
    resend_timer_.set(
        std::max(resend_timer_.at(), now.mono + 2 * runtime_.options().election_timeout));
  }
}

// Every run behind a lost one is refused, and the first resend already has them all.
void Proposer::on_refused() {
  if (outbox_.runs().empty()) {
    return;
  }
  const auto allowed_at = resent_at_ + resend_interval();
  if (runtime_.now().mono >= allowed_at || KVORUM_MUTANT(kResendPerRefusal)) {
    resend_ = true;
  } else {
    refused_through_ = outbox_.runs().back().last_seq();
    delayed_resend_.set(allowed_at);
  }
}

Duration Proposer::resend_interval() const {
  const auto timeout = runtime_.options().election_timeout;
  return 2 * std::min(overlap_.usual_duration().value_or(timeout), timeout);
}

void Proposer::on_applied(std::uint64_t done_before, Now now) {
  const auto commands = outbox_.done() - done_before;
  if (commands == 0) {
    return;
  }
  const auto took = overlap_.on_finished(outbox_.done(), now.mono);
  resend_wait_ = Duration();
  if (delayed_resend_.is_set()) {
    delayed_resend_.set(outbox_.done() >= refused_through_ ? Instant::max()
                                                           : now.mono + resend_interval());
  }
  if (outbox_.runs().empty()) {
    commit_->on_finished(std::exchange(round_, std::nullopt), commands, took, now.mono);
  }
}

void Proposer::delay(Duration time) {
  if (time > Duration() && group_.raft().role() == raft::Role::kLeader) {
    const auto now = runtime_.now().mono;
    delay_.set(std::min((delay_.is_pending() ? delay_.at() : now) + time, now + kMaxProposalDelay));
  }
}

void Proposer::wait_for_disk() {
  constexpr Duration kDiskPoll = 5ms;
  if (!delay_.is_pending() && (!outbox_.empty() || !forwarded_.empty())) {
    delay(kDiskPoll);
  }
}

bool Proposer::is_delayed() const {
  return delay_.is_pending() && group_.raft().role() == raft::Role::kLeader;
}

void Proposer::tick(Now now) {
  if (delayed_resend_.is_due(now.mono)) {
    resend_ = true;
    delayed_resend_.cancel();
  }
}

bool Proposer::needs_drain() const {
  const bool moved = group_.raft().leader() &&
                     (group_.raft().leader() != sent_to_ || group_.raft().term() != sent_in_);
  const bool runs = (outbox_.has_open() && !holds_back()) || resend_;
  return moved || (!is_delayed() && ((runs && group_.raft().leader()) || !forwarded_.empty()));
}

void Proposer::follow_leader() {
  const auto leader = group_.raft().leader();
  if (leader != sent_to_ || group_.raft().term() != sent_in_) {
    sent_to_ = leader;
    sent_in_ = group_.raft().term();
    resend_ = true;
    resend_wait_ = Duration();
    if (leader && std::exchange(led_in_, sent_in_) != sent_in_) {
      outbox_.on_leader_changed();
    }
  }
  resend_ = outbox_.withdraw() || resend_;
}

void Proposer::drain(Evaluator& evaluator, Output& out, Now now) {
  follow_leader();
  const auto leader = sent_to_;
  if (!leader) {
    resend_timer_.cancel();
    forwarded_.clear();
    delayed_.set(0);
    return;  // what is open stays open: a command that times out now was never sent
  }
  if (is_delayed()) {
    return;
  }
  const bool leads = leader == runtime_.self();
  const auto least = 2 * runtime_.options().election_timeout;
  if (!leads && resend_timer_.is_due(now.mono)) {
    resend_ = true;
    resend_wait_ = std::min(2 * std::max(resend_wait_, least), kResendMost * least);
  }
  if (!holds_back()) {
    seal(now);
  }
  const auto& runs = outbox_.runs();
  auto fresh = std::min(resend_ ? runs.size() : unsent_runs_, runs.size());
  if (fresh == 0 && forwarded_.empty()) {
    resend_ = false;
    if (runs.empty()) {
      resend_timer_.cancel();
    }
    return;
  }
  if (std::exchange(resend_, false)) {
    resent_at_ = now.mono;
    delayed_resend_.cancel();
  }
  for (auto run = runs.end() - static_cast<std::ptrdiff_t>(fresh); run != runs.end(); ++run) {
    if (!leads) {
      out.forwards.push_back({group_.id(), runtime_.self(), leader, run->bytes});
    } else if (!evaluator.submit(run->bytes, leader, run->needs_evaluation, now)) {
      break;
    }
    --fresh;
  }
  unsent_runs_ = fresh;
  if (delayed_.bytes() > 0) {
    delayed_.set(0);
  }
  for (auto& forward : forwarded_) {
    if (!evaluator.submit(std::move(forward.runs), forward.from, forward.needs_evaluation, now)) {
      break;  // its node sends it again
    }
  }
  forwarded_.clear();
  const auto transfer_time = std::min(
      kResendWaitPerMiB * static_cast<std::int64_t>(outbox_.bytes() >> 20), kMaxResendWaitForSize);
  // What a leader proposed stays in its log while it leads; what it could not propose waits here.
  resend_timer_.set(runs.empty()       ? Instant::max()
                    : !leads           ? now.mono + std::max(resend_wait_, least) + transfer_time
                    : unsent_runs_ > 0 ? now.mono + runtime_.options().heartbeat
                                       : Instant::max());
}

void Proposer::seal(Now now) {
  if (const auto added = outbox_.seal(version_.current()); added > 0) {
    unsent_runs_ += added;
    overlap_.on_started(outbox_.runs().back().last_seq(), now.mono, group_.distance());
    const bool joins = round_ != now.mono && group_.distance() < Overlap::kMinDistance;
    round_ = joins ? now.mono : round_;
    commit_->on_started(now.mono, joins);
  }
}

Instant Proposer::next_start() const {
  return std::max(
      outbox_.runs().empty() ? Instant::min() : overlap_.next_start(),
      commit_->next_start(runtime_.now().mono, overlap_.usual_duration().value_or(Duration())));
}

bool Proposer::holds_back() const {
  return runtime_.now().mono < next_start() && outbox_.open_bytes() < kGatherBytes;
}

}  // namespace kvorum::node
