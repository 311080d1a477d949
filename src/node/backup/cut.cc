#include "node/backup/cut.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "model/partitions.h"
#include "node/backup/messages.h"
#include "node/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kFirstMarkerPause = 250ms;  // doubles with each attempt
constexpr Duration kCaptureTimeout = 3s;       // below the default request timeout
constexpr Duration kAttemptInterval = 1s;
constexpr Duration kCutTimeout = 20s;
constexpr Duration kMaxCheckpointWait = 1500ms;
constexpr Duration kCheckpointPoll = 10ms;

// The other nodes measure the pause with their own clocks, which may run faster.
Duration safe_part(Duration pause) { return pause / 5 * 4; }

}  // namespace

BackupCut::BackupCut(const Deps& deps)
    : deps_(deps),
      deadline_(deps.runtime.now().mono + kCutTimeout),
      retry_at_(deps.runtime.now().mono) {
  timer_.set(retry_at_);
}

void BackupCut::drain(Output& out) {
  advance(out);
  timer_.set(next_deadline());
}

void BackupCut::advance(Output& out) {
  if (!outcome_ && marker_.id == 0 && deps_.runtime.now().mono >= retry_at_) {
    if (should_wait_for_checkpoints()) {
      retry_at_ = deps_.runtime.now().mono + kCheckpointPoll;
    } else {
      begin_attempt();
    }
  }
  if (outcome_ || marker_.id == 0) {
    return;
  }
  check_markers();
  capture();
  open_cursors(out);
  if (marker_.id != 0 && committed_ && pending_.empty() && cursors_ == captured_.size()) {
    CHECK_EQ(captured_.size(), marker_.partitions);
    outcome_.emplace();
  }
}

Instant BackupCut::next_deadline() const {
  return outcome_          ? Instant::max()
         : marker_.id == 0 ? retry_at_
         : committed_      ? started_ + timeout()
                           : started_ + safe_part(marker_.pause);
}

// No partition waits for the backup while the checkpoints are written.
Duration BackupCut::timeout() const { return pending_.empty() ? kCutTimeout : kCaptureTimeout; }

// A partition with a checkpoint in progress would have to wait at its marker until that is written.
bool BackupCut::should_wait_for_checkpoints() const {
  return deps_.runtime.now().mono < deadline_ - kCutTimeout + kMaxCheckpointWait &&
         std::any_of(deps_.partitions.begin(), deps_.partitions.end(),
                     [](const auto& one) { return one.second->checkpointer().is_writing(); });
}

void BackupCut::begin_attempt() {
  CHECK(!committed_ && pending_.empty() && captured_.empty() && cursors_ == 0,
        "a cut must not mix two attempts");
  keyspaces_ = deps_.metadata.keyspaces();
  std::set<PartitionId> ids{kMetaPartition};
  for (const auto& keyspace : keyspaces_.keyspaces) {
    if (!keyspace.leaderless()) {
      ids.insert(partitions_of(keyspace).begin(), partitions_of(keyspace).end());
    }
  }
  std::vector<Partition*> replicas;
  for (const auto id : ids) {
    if (replicas.emplace_back(deps_.partitions.find(id)) == nullptr) {
      return fail_attempt(fmt::format("this node has no replica of partition {}", id.value()));
    }
    const auto& partition = *replicas.back();
    if (partition.integrity().has_alarm()) {
      outcome_ =
          fail(ErrorCode::kRefused,
               "this node's replica of partition {} may be damaged; use another node", id.value());
      return;
    }
    if (!partition.raft().leader()) {
      return fail_attempt(fmt::format("partition {} has no leader", id.value()));
    }
  }
  started_ = deps_.runtime.now().mono;
  marker_ = {deps_.runtime.random().next() | 1, static_cast<std::uint32_t>(ids.size()),
             std::clamp(2 * marker_.pause, kFirstMarkerPause, BackupMarker::kMaxPause)};
  const auto payload = marker_.encode();
  for (auto* const replica : replicas) {
    auto& partition = *replica;
    const auto id = partition.id();
    if (const auto leader = partition.raft().leader(); leader == deps_.runtime.self()) {
      partition.log_marker(marker_);
    } else {
      deps_.queries.tell(
          BackupMessage{.partition = id, .marker = payload}.to_query(deps_.runtime.self(), leader));
    }
    pending_.emplace(id, false);
  }
  deps_.gate.hold(marker_.id, std::move(ids), started_ + kCaptureTimeout);
}

// No node has stopped waiting yet if less than the pause has passed since the markers were sent.
void BackupCut::check_markers() {
  const auto elapsed = deps_.runtime.now().mono - started_;
  if (!committed_ && elapsed >= safe_part(marker_.pause)) {
    fail_attempt(
        explain_delay("a partition did not commit in time: it runs a long command, or the disks of "
                      "other nodes are slow or full"));
  } else if (elapsed >= timeout()) {
    const bool is_busy = std::ranges::any_of(pending_, [this](const auto& one) {
      const auto* const partition = deps_.partitions.find(one.first);
      return partition != nullptr && partition->is_locked();
    });
    fail_attempt(explain_delay("this node was too slow to apply its log and write a checkpoint"));
    if (is_busy) {  // between two attempts, the next long script would start
      retry_at_ = deps_.runtime.now().mono;
    }
  } else {
    committed_ = committed_ || deps_.gate.is_complete(marker_.id);
  }
}

std::string BackupCut::explain_delay(const char* symptom) const {
  if (deps_.disk.is_low()) {
    return "this node's disk is full, and a backup needs room for a checkpoint; free some space, "
           "or use another node";
  }
  if (deps_.memory.is_exceeded()) {
    return fmt::format("this node is above its memory budget; raise it, or use another node ({})",
                       symptom);
  }
  return symptom;
}

void BackupCut::capture() {
  for (auto next = pending_.begin(); next != pending_.end();) {
    const auto current = next++;
    auto* const partition = deps_.partitions.find(current->first);
    const bool arrived = partition != nullptr && partition->waits_at_marker(marker_.id);
    if (partition == nullptr || (arrived && current->first == kMetaPartition &&
                                 deps_.metadata.keyspaces().version != keyspaces_.version)) {
      return fail_attempt("the keyspaces changed meanwhile");
    }
    if (!arrived) {
      continue;
    }
    const auto& machine = partition->machine();
    if (partition->checkpointer().newest() == machine.applied()) {
      auto& captured = captured_[current->first];
      captured.record.applied = machine.applied();
      captured.state_digest = machine.state_digest();
      captured.keys = machine.size();
      writing_.insert(current->first);
      deps_.gate.release(current->first);
      pending_.erase(current);
    } else if (!std::exchange(current->second, true)) {
      partition->request_checkpoint();
    }
  }
}

// In the iteration in which a checkpoint is reported as written, so before the next one can be.
void BackupCut::open_cursors(Output& out) {
  for (auto next = writing_.begin(); next != writing_.end();) {
    const auto id = *next;
    const auto* const partition = deps_.partitions.find(id);
    if (partition == nullptr) {
      return fail_attempt("the keyspaces changed meanwhile");
    }
    if (partition->checkpointer().durable_applied() >= captured_.at(id).record.applied) {
      out.disk.emplace_back(CursorJob{marker_.id, id});
      next = writing_.erase(next);
    } else {
      ++next;
    }
  }
}

void BackupCut::on_cursor(CursorDone done) {
  if (done.job.id != marker_.id) {
    return;
  }
  auto& captured = captured_.at(done.job.partition);
  CHECK(captured.cursor == nullptr, "a partition is captured twice");
  const auto& cursor = done.job.cursor;
  const auto record = cursor != nullptr && cursor->partition_record()
                          ? kv::Machine::decode(*cursor->partition_record())
                          : std::nullopt;
  if (!record || record->applied != captured.record.applied) {
    return fail_attempt("a snapshot replaced this node's data meanwhile");
  }
  captured.record = *record;
  captured.record.config.clear();
  captured.cursor = std::move(done.job.cursor);
  ++cursors_;
}

void BackupCut::fail_attempt(const std::string& reason) {
  deps_.gate.release_all();
  marker_.id = 0;
  committed_ = false;
  pending_.clear();
  writing_.clear();
  captured_.clear();
  cursors_ = 0;
  retry_at_ = deps_.runtime.now().mono + kAttemptInterval;
  if (retry_at_ > deadline_) {
    outcome_ = fail(ErrorCode::kTimeout, "no consistent cut could be taken in {} s: {}",
                    kCutTimeout / 1s, reason);
  }
}

}  // namespace kvorum::node
