#include "node/ordered/evaluator.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "kv/scripts.h"

namespace kvorum::node {
namespace {

// More due keys than this expire in an entry of their own, where nothing has to be undone.
constexpr std::size_t kMaxKeysExpiredInBatch = 1024;

}  // namespace

bool Evaluator::submit(SharedBytes run, NodeId from, bool needs_evaluation, Now now) {
  follow_term();
  if (!needs_evaluation && queue_.empty()) {
    return group_.raft().propose(EntryType::kCommands, std::move(run), from, group_.log_now(now));
  }
  Reader reader(*run);
  const auto head = decode_run_head(reader);
  if (!term_ || !head) {
    return false;
  }
  auto place = std::find_if(queue_.begin(), queue_.end(), [&](const Queued& one) {
    return one.client == head->client && one.first_seq == head->first_seq;
  });
  if (place != queue_.end()) {  // resent, perhaps with commands withdrawn
    queued_bytes_ -= place->run->size();
  } else if (queued_bytes_ < kMaxQueuedBytes) {
    place = queue_.emplace(place);
  } else {
    return false;
  }
  queued_bytes_ += run->size();
  *place = {std::move(run), from, needs_evaluation, head->client, head->first_seq};
  return true;
}

void Evaluator::follow_term() {
  const auto& raft = group_.raft();
  const auto term = raft.role() == raft::Role::kLeader ? raft.term() : Term();
  if (std::exchange(term_, term) != term) {
    dequeue(queue_.size());
    abandon_batch();
  }
}

void Evaluator::abandon_batch() {
  if (batch_ && !results_) {
    worker_.cancel();
  }
}

void Evaluator::drain(Output& out, Now now) {
  if (retry_.is_due(now.mono)) {
    retry_.cancel();
  }
  if (!has_queue() && !batch_) {
    return;
  }
  follow_term();
  propose_replayable(now);
  if (needs_drain()) {
    start(now);
  }
  if (results_) {
    propose_results(out, now);
    propose_replayable(now);
  }
}

bool Evaluator::may_start() const {
  return !batch_ && !retry_.is_set() && worker_.is_free() &&
         state_.machine->scripts().is_current() &&
         (state_.machine->applied() == group_.raft().last_index() || KVORUM_MUTANT(kEvaluateStale));
}

void Evaluator::start(Now now) {
  const auto& raft = group_.raft();
  const auto stamp = std::max(group_.log_now(now).wall, raft.last_stamp());
  expiry_proposed_ =
      !expiry_proposed_ &&
      state_.machine->count_due(stamp, kMaxKeysExpiredInBatch) == kMaxKeysExpiredInBatch;
  if (expiry_proposed_) {
    expiry_proposed_ = propose(EntryType::kEmpty, share({}), NodeId(), {now.mono, stamp});
    return;
  }
  batch_ = {{}, raft.last_index().next(), stamp};
  batch_term_ = term_;
  const auto last = std::find_if(queue_.rbegin(), queue_.rend(),
                                 [](const Queued& one) { return one.needs_evaluation; });
  std::for_each(queue_.begin(), last.base(),
                [this](const Queued& one) { batch_->runs.push_back(one.run); });
  worker_.start(Worker::Task::kEvaluate,
                [this] { results_ = state_.machine->evaluate(*batch_, worker_); });
}

// Any prefix of the entries is valid, since each depends only on those before it.
void Evaluator::propose_results(Output& out, Now now) {
  const auto batch = *std::exchange(batch_, std::nullopt);
  auto results = *std::exchange(results_, std::nullopt);
  if (batch_term_ != term_ || group_.raft().last_index().next() != batch.first_index) {
    return;
  }
  std::size_t done = 0;
  for (auto& result : results) {
    const auto from = queue_[done].from;
    if (!result.payload.empty() && !propose(EntryType::kCommands, share(std::move(result.payload)),
                                            from, {now.mono, batch.stamp})) {
      break;
    }
    send_long_replies(result, from, out);
    if (!result.complete) {
      break;
    }
    ++done;
  }
  dequeue(done);
}

void Evaluator::propose_replayable(Now now) {
  std::size_t done = 0;
  while (!batch_ && !retry_.is_set() && done < queue_.size() && !queue_[done].needs_evaluation &&
         propose(EntryType::kCommands, queue_[done].run, queue_[done].from, group_.log_now(now))) {
    ++done;
  }
  dequeue(done);
}

bool Evaluator::propose(EntryType type, SharedBytes payload, NodeId from, Now log_now) {
  if (!group_.raft().propose(type, std::move(payload), from, log_now)) {
    retry_.set(log_now.mono + runtime_.options().heartbeat);
  }
  return !retry_.is_set();
}

void Evaluator::send_long_replies(kv::EvaluatedRun& result, NodeId to, Output& out) {
  for (auto& [seq, recorded] : result.long_replies) {
    const LongReplies::Name name{group_.raft().last_index(), term_, seq};
    if (to == runtime_.self()) {
      long_replies_.add(name, std::move(recorded));
    } else {
      out.queries.push_back({runtime_.self(),
                             to,
                             0,
                             KeyspaceId(),
                             {state_.id},
                             LongReplies::message(name, recorded)});
    }
  }
}

void Evaluator::dequeue(std::size_t count) {
  const auto end = queue_.begin() + static_cast<std::ptrdiff_t>(count);
  std::for_each(queue_.begin(), end,
                [this](const Queued& one) { queued_bytes_ -= one.run->size(); });
  queue_.erase(queue_.begin(), end);
}

}  // namespace kvorum::node
