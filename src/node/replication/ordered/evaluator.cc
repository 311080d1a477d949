#include "node/replication/ordered/evaluator.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "kv/commands/scripts.h"
#include "model/cluster/meta.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

// More due keys than this expire in an entry of their own, where nothing has to be undone.
constexpr std::size_t kMaxKeysExpiredInBatch = 1024;
// Batches are short, so that their clients get their replies and reads get their turn. A backlog's
// batch may last as long as it has waited since the previous batch was proposed. Otherwise the
// worker would be mostly idle when the majority is distant.
constexpr Duration kMinBatchTime = 10ms;
constexpr Duration kMaxBatchTime = 100ms;

bool holds_transaction(ByteView commands) {
  Reader reader(commands);
  for (Command command; !reader.done() && decode(reader, command);) {
    if (is_transaction(command.op) || is_once(command.op)) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool Evaluator::submit(SharedBytes run, NodeId from, bool needs_evaluation, Now now) {
  follow_term();
  if (!needs_evaluation && queue_.empty() && !needs_series(*run, true)) {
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
    release(*place);
  } else if (has_room(from)) {
    // A run that was lost goes before its successors, unless work on the queue has begun.
    if (!batch_ && !series_) {
      place = std::ranges::find_if(queue_, [&](const Queued& one) {
        return one.client == head->client && one.first_seq > head->first_seq;
      });
    }
    place = queue_.emplace(place);
  } else {
    return false;
  }
  queued_bytes_ += run->size();
  if (from != runtime_.self()) {
    forwarded_.set(forwarded_.bytes() + run->size());
  }
  *place = {std::move(run), from, needs_evaluation, head->client, head->first_seq};
  return true;
}

bool Evaluator::has_room(NodeId from) const {
  const auto in_series = series_ ? queue_.front().run->size() : 0;
  return queued_bytes_ - in_series < kMaxQueuedBytes &&
         (from == runtime_.self() ||
          !forwarded_.should_shrink(in_series + backlog_limit(runtime_.options().memory_budget)));
}

void Evaluator::release(const Queued& queued) {
  queued_bytes_ -= queued.run->size();
  if (queued.from != runtime_.self()) {
    forwarded_.set(forwarded_.bytes() - queued.run->size());
  }
}

void Evaluator::follow_term() {
  const auto& raft = group_.raft();
  const auto term = raft.role() == raft::Role::kLeader ? raft.term() : Term();
  if (std::exchange(term_, term) != term) {
    dequeue(queue_.size());
    series_.reset();
    abandon_batch();
    interruptions_ = 0;
  }
}

void Evaluator::interrupt() {
  interruptions_ += is_evaluating() ? 1 : 0;
  abandon_batch();
}

void Evaluator::abandon_batch() {
  if (batch_ && !results_) {
    worker_.cancel();
  }
}

void Evaluator::drain(bool quarantined, Output& out, Now now) {
  if (retry_.is_due(now.mono)) {
    retry_.cancel();
  }
  if (!has_queue() && !batch_) {
    return;
  }
  follow_term();
  const bool is_running = batch_ && !results_;
  if (!is_running && (quarantined || !has_queue() || !is_ready())) {
    memory_.pause();
  }
  if (series_ || quarantined) {
    return continue_series(now);  // what waits for its end goes before the next one
  }
  propose_replayable(now);
  if (has_queue() && queue_.front().needs_evaluation && may_start()) {
    start(now);
  }
  if (results_) {
    propose_results(out, now);
    propose_replayable(now);
  }
}

bool Evaluator::may_start() const {
  return is_ready() && (!memory_.waits() || memory_.is_woken() || has_waited_in_vain());
}

// The script then fails before its client, and those of the writes behind it, time out.
bool Evaluator::has_waited_in_vain() const {
  return worker_.memory().is_stalled_since(runtime_.now().mono -
                                           runtime_.options().request_timeout / 2);
}

bool Evaluator::is_ready() const {
  return !is_evaluating() && !retry_.is_set() && worker_.is_free() &&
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
  const bool is_last_attempt = needed_bytes_ > 0 && !memory_.admit(needed_bytes_);
  if (is_last_attempt) {
    if (!has_waited_in_vain()) {
      return;
    }
    memory_.pause();
  }
  batch_ = {{}, raft.last_index().next(), stamp, runtime_.options().series_part_bytes};
  batch_term_ = term_;
  const auto last = std::find_if(queue_.rbegin(), queue_.rend(),
                                 [](const Queued& one) { return one.needs_evaluation; });
  std::for_each(queue_.begin(), last.base(),
                [this](const Queued& one) { batch_->runs.push_back(one.run); });
  const Duration waited = now.mono - std::exchange(backlog_since_, {}).value_or(now.mono);
  const auto batch_time = std::clamp(waited, kMinBatchTime, kMaxBatchTime);
  worker_.start(Worker::Task::kEvaluate, [this, is_last_attempt, batch_time] {
    worker_.begin_claim(memory_, is_last_attempt, batch_time);
    auto results = state_.machine->evaluate(*batch_, worker_);
    needed_bytes_ = worker_.end_claim();
    results_ = needed_bytes_ == 0 ? std::move(results) : std::vector<kv::EvaluatedRun>();
  });
}

// Any prefix of the entries is valid, since each depends only on those before it.
void Evaluator::propose_results(Output& out, Now now) {
  const auto batch = *std::exchange(batch_, std::nullopt);
  auto results = *std::exchange(results_, std::nullopt);
  if (batch_term_ != term_) {
    memory_.release();
    needed_bytes_ = 0;
    return;
  }
  if (group_.raft().last_index().next() != batch.first_index) {
    return;
  }
  std::size_t done = 0;
  for (auto& result : results) {
    const auto from = queue_[done].from;
    const auto index = group_.raft().last_index().next();
    if (needs_series(result.payload, false)) {
      dequeue(done);
      send_long_replies(result, index, from, out);
      return begin_series(share(std::move(result.payload)), batch.stamp, result.complete);
    }
    if (!result.payload.empty() && !propose(EntryType::kCommands, share(std::move(result.payload)),
                                            from, {now.mono, batch.stamp})) {
      break;
    }
    send_long_replies(result, index, from, out);
    if (!result.complete) {
      break;
    }
    ++done;
  }
  backlog_since_ = now.mono;
  interruptions_ = 0;
  dequeue(done);
}

void Evaluator::propose_replayable(Now now) {
  std::size_t done = 0;
  for (; !is_evaluating() && !retry_.is_set() && done < queue_.size() &&
         !queue_[done].needs_evaluation;
       ++done) {
    const auto run = queue_[done].run;
    if (needs_series(*run, true)) {
      dequeue(done);
      return begin_series(run, group_.log_now(now).wall, true);
    }
    if (!propose(EntryType::kCommands, run, queue_[done].from, group_.log_now(now))) {
      break;
    }
  }
  dequeue(done);
}

// A series costs two more copies, which a batch of plain writes is spared unless it is very long.
// Group 0 never yields, so it would gain nothing.
bool Evaluator::needs_series(ByteView run, bool may_be_plain) const {
  if (run.size() <= runtime_.options().series_part_bytes || state_.id == kMetaPartition) {
    return false;
  }
  Reader reader(run);
  const auto head = decode_run_head(reader);
  return head && (!may_be_plain || run.size() > kMaxEntryBytes ||
                  holds_transaction(reader.take(head->bytes)));
}

void Evaluator::begin_series(SharedBytes payload, WallMs stamp, bool completes_run) {
  series_.emplace(std::move(payload), runtime_.options().series_part_bytes,
                  group_.raft().last_index().next(), stamp, queue_.front().from);
  series_completes_run_ = completes_run;
  continue_series(runtime_.now());
}

// After an interruption the run is still in the queue, and starts over.
void Evaluator::continue_series(Now now) {
  if (!series_ || !may_continue_series()) {
    return;
  }
  const auto status = series_->write(group_.raft(), group_.log_now(now));
  if (status == SeriesWriter::Status::kRefused) {
    retry_.set(now.mono + runtime_.options().heartbeat);
  } else if (status != SeriesWriter::Status::kWaiting) {
    series_.reset();
    interruptions_ = status == SeriesWriter::Status::kDone ? 0 : interruptions_;
    dequeue(status == SeriesWriter::Status::kDone && series_completes_run_ ? 1 : 0);
  }
}

bool Evaluator::propose(EntryType type, SharedBytes payload, NodeId from, Now log_now) {
  if (!group_.raft().propose(type, std::move(payload), from, log_now)) {
    retry_.set(log_now.mono + runtime_.options().heartbeat);
  }
  return !retry_.is_set();
}

void Evaluator::send_long_replies(kv::EvaluatedRun& result, Index index, NodeId to, Output& out) {
  for (auto& [seq, recorded] : result.long_replies) {
    const LongReplies::Name name{index, term_, seq};
    if (to == runtime_.self()) {
      long_replies_.add(name, std::move(recorded));
    } else {
      out.queries.push_back(
          make_query(runtime_.self(), to, LongReplies::Message{name, recorded}, {state_.id}));
    }
  }
}

void Evaluator::dequeue(std::size_t count) {
  const auto end = queue_.begin() + static_cast<std::ptrdiff_t>(count);
  std::for_each(queue_.begin(), end, [this](const Queued& one) { release(one); });
  queue_.erase(queue_.begin(), end);
  if (queue_.empty()) {
    backlog_since_.reset();
  }
  if (count > 0 && !batch_) {  // the next run has not been denied anything
    memory_.release();
    needed_bytes_ = 0;
  }
}

}  // namespace kvorum::node
