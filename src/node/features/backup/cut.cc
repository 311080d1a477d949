#include "node/features/backup/cut.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/features/backup/messages.h"
#include "node/features/backup/source.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kFirstMarkerPause = 250ms;  // doubles with each attempt
constexpr Duration kAttemptInterval = 1s;
constexpr Duration kCutTimeout = 20s;
constexpr Duration kMinCheckpointWait = 1500ms;
constexpr Duration kMaxCheckpointWait = 30s;
constexpr Duration kCheckpointPoll = 10ms;
constexpr Duration kSourcePoll = 100ms;
constexpr FeatureVersion kPreparedSourcesSince(22);

// Under heavy writes, a checkpoint can be as large as its partition, up to a limit
// (rewrite_policy.cc).
Duration time_to_checkpoint(std::uint64_t bytes) {
  constexpr std::uint64_t kBytesPerMs = 25'000;
  return std::min<Duration>(static_cast<std::int64_t>(bytes / kBytesPerMs) * 1ms, 80s);
}

// The other nodes measure the pause with their own clocks, which may run faster.
Duration safe_part(Duration pause) { return pause / 5 * 4; }

}  // namespace

BackupCut::BackupCut(const Deps& deps)
    : deps_(deps),
      created_(deps.runtime.now().mono),
      deadline_(deps.runtime.now().mono + kCutTimeout),
      retry_at_(deps.runtime.now().mono),
      hurry_sources_at_(created_) {
  timer_.set(retry_at_);
}

void BackupCut::drain(Output& out) {
  if (const auto now = deps_.runtime.now().mono; now >= keep_at_) {
    keep_at_ = now + BackupSource::kKeepInterval;
    tell_sources(BackupMessage::Type::kKeep);
  }
  advance(out);
  timer_.set(next_deadline());
}

void BackupCut::advance(Output& out) {
  if (!outcome_ && marker_.id == 0 && deps_.runtime.now().mono >= retry_at_) {
    if (hurry_checkpoints()) {
      deadline_ = std::max(deadline_, deps_.runtime.now().mono + kCutTimeout / 2);
      retry_at_ = deps_.runtime.now().mono + kCheckpointPoll;
    } else {
      begin_attempt();
    }
  }
  if (outcome_ || marker_.id == 0) {
    return;
  }
  check_markers();
  if (marker_.id != 0) {
    capture(out);
  }
  if (marker_.id != 0 && committed_ && capture_->is_done() && remote_ == 0) {
    CHECK_EQ(captured().size(), marker_.partitions);
    if (KVORUM_MUTANT(kOmittedPartition)) {
      std::erase_if(captured(), [](const auto& one) { return one.second.source != NodeId(); });
    }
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
Duration BackupCut::timeout() const {
  if (capture_->awaits_markers()) {
    return Capture::kTimeout;
  }
  return kCutTimeout + (deps_.disk.is_low() ? 0s : time_to_checkpoint(bytes_));
}

// A partition with a checkpoint in progress would have to wait at its marker until that is written.
// Returns whether to wait for them. A node rewrites one partition at a time, so their sizes add up.
bool BackupCut::hurry_checkpoints() {
  std::uint64_t bytes = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    bytes += partition->logical_bytes();
  }
  const auto sources = large_sources(bytes);
  if (deps_.runtime.now().mono - created_ >=
      std::min(kMinCheckpointWait + time_to_checkpoint(bytes), kMaxCheckpointWait)) {
    return false;
  }
  bool is_writing = hurry_sources(sources);
  for (const auto& [id, partition] : deps_.partitions) {
    is_writing = partition->prepare_backup() || is_writing;
  }
  return is_writing;
}

BackupCut::Sources BackupCut::large_sources(std::uint64_t& bytes) const {
  Sources sources;
  if (!deps_.version.allows(kPreparedSourcesSince)) {
    return sources;
  }
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (keyspace.leaderless()) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      const auto* const replica = deps_.partitions.find(id);
      const auto* const report = deps_.groups.find(id);
      if ((replica != nullptr && replica->is_resident()) || report == nullptr ||
          report->bytes < deps_.runtime.options().rewrite_bytes) {
        continue;
      }
      if (const auto leader = deps_.groups.leadership(id).leader;
          leader && leader != deps_.runtime.self() && deps_.membership.is_up(leader)) {
        sources[leader].push_back(id);
        bytes += report->bytes;
      }
    }
  }
  return sources;
}

bool BackupCut::hurry_sources(const Sources& sources) {
  if (const auto now = deps_.runtime.now().mono; now >= hurry_sources_at_) {
    hurry_sources_at_ = now + kSourcePoll;
    for (const auto& [node, ids] : sources) {
      deps_.queries.tell(
          BackupMessage{BackupMessage::Type::kPrepare, ids}.to_query(deps_.runtime.self(), node));
    }
  }
  return std::ranges::any_of(sources,
                             [this](const auto& one) { return !prepared_.contains(one.first); });
}

// A marker travels to its leader, from there to a majority, and back: the safe part of the pause
// must cover two round trips.
Duration BackupCut::first_pause() const {
  Duration longest{};
  for (const auto node : deps_.membership.connected_nodes()) {
    longest = std::max(longest, deps_.runtime.windows().round_trip(node));
  }
  const auto travel = KVORUM_MUTANT(kShortMarkerPause) ? 0ms : longest / 1ms * 3ms;
  return std::min<Duration>(kFirstMarkerPause + travel, BackupMarker::kMaxPause);
}

void BackupCut::begin_attempt() {
  CHECK(!committed_ && capture_ == nullptr && sources_.empty(), "a cut must not mix two attempts");
  keyspaces_ = deps_.metadata.keyspaces();
  ids_ = {kMetaPartition};
  for (const auto& keyspace : keyspaces_.keyspaces) {
    // No marker passes a seal, and group 0 could not switch while it waits for that marker.
    if (keyspace.split && keyspace.split->holds_commands()) {
      return fail_attempt(fmt::format("keyspace '{}' is finishing a split", keyspace.name));
    }
    if (!keyspace.leaderless()) {
      ids_.insert(ids_.end(), partitions_of(keyspace).begin(), partitions_of(keyspace).end());
    }
  }
  std::ranges::sort(ids_);
  const auto replicas = choose_sources();
  if (!replicas) {
    return;
  }
  started_ = deps_.runtime.now().mono;
  marker_ = {deps_.runtime.random().next() | 1, static_cast<std::uint32_t>(ids_.size()),
             std::clamp(2 * marker_.pause, first_pause(), BackupMarker::kMaxPause)};
  const auto payload = marker_.encode();
  std::vector<PartitionId> local;
  for (auto* const replica : *replicas) {
    local.push_back(replica->id());
    if (const auto leader = replica->raft().leader(); leader == deps_.runtime.self()) {
      replica->log_marker(marker_);
    } else {
      deps_.queries.tell(BackupMessage{.partitions = {replica->id()}, .body = payload}.to_query(
          deps_.runtime.self(), leader));
    }
  }
  remote_ = ids_.size() - local.size();
  tell_sources(BackupMessage::Type::kCapture);
  capture_ = std::make_unique<Capture>(deps_.partitions, deps_.gate, marker_.id, local, started_);
  if (KVORUM_MUTANT(kEarlyRelease)) {
    announce_commit();
  }
}

std::optional<std::vector<Partition*>> BackupCut::choose_sources() {
  std::vector<Partition*> replicas;
  bytes_ = 0;
  for (const auto id : ids_) {
    auto* const replica = deps_.partitions.find(id);
    auto leader = deps_.groups.leadership(id).leader;
    const bool is_local =
        replica != nullptr && (replica->is_resident() || leader == deps_.runtime.self());
    if (is_local && replica->integrity().has_alarm()) {
      outcome_ =
          fail(ErrorCode::kRefused,
               "this node's replica of partition {} may be damaged; use another node", id.value());
      return std::nullopt;
    }
    leader = is_local ? replica->raft().leader() : leader;
    if (!leader) {
      fail_attempt(fmt::format("partition {} has no leader", id.value()));
      return std::nullopt;
    }
    const auto* const report = deps_.groups.find(id);
    bytes_ += is_local ? replica->logical_bytes() : report != nullptr ? report->bytes : 0;
    is_local ? replicas.push_back(replica) : sources_[leader].push_back(id);
  }
  return replicas;
}

void BackupCut::tell_sources(BackupMessage::Type type) const {
  for (const auto& [node, ids] : sources_) {
    if (marker_.id != 0) {
      deps_.queries.tell(BackupMessage{type, ids, marker_.id, marker_.encode()}.to_query(
          deps_.runtime.self(), node));
    }
  }
}

// A node sees the markers only of its own replicas.
void BackupCut::announce_commit() const {
  if (deps_.metadata.placed_keyspaces().empty()) {
    return;
  }
  for (const auto node : deps_.membership.connected_nodes()) {
    deps_.queries.tell(
        BackupMessage{BackupMessage::Type::kCommitted, ids_, 0, marker_.encode()}.to_query(
            deps_.runtime.self(), node));
  }
}

// No node has stopped waiting yet if less than the pause has passed since the markers were sent.
void BackupCut::check_markers() {
  const auto elapsed = deps_.runtime.now().mono - started_;
  if (!committed_ && elapsed >= safe_part(marker_.pause)) {
    fail_attempt(
        explain_delay("a partition did not commit in time: it runs a long command, or the disks of "
                      "other nodes are slow or full"));
  } else if (elapsed >= timeout()) {
    const bool is_busy = capture_->is_blocked();
    fail_attempt(explain_delay(
        capture_->is_done() ? "another node did not capture its partitions in time"
                            : "this node was too slow to apply its log and write a checkpoint"));
    if (is_busy) {  // between two attempts, the next long script would start
      retry_at_ = deps_.runtime.now().mono;
    }
  } else if (!committed_ && deps_.gate.is_complete(marker_.id)) {
    committed_ = true;
    announce_commit();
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

void BackupCut::capture(Output& out) {
  if (capture_->awaits_marker(kMetaPartition) &&
      deps_.partitions.group0().waits_at_marker(marker_.id) &&
      deps_.metadata.keyspaces().version != keyspaces_.version) {
    return fail_attempt("the keyspaces changed meanwhile");
  }
  if (const auto advanced = capture_->drain(out); !advanced) {
    fail_attempt(advanced.error().detail);
  }
}

void BackupCut::on_cursor(CursorDone done) {
  if (done.job.id != marker_.id) {
    return;
  }
  if (const auto opened = capture_->on_cursor(std::move(done)); !opened) {
    fail_attempt(opened.error().detail);
  }
}

void BackupCut::on_message(const BackupMessage& message, NodeId from) {
  if (message.type == BackupMessage::Type::kPrepared) {
    prepared_.insert(from);
    return;
  }
  if (message.type == BackupMessage::Type::kPreparing) {
    prepared_.erase(from);
    return;
  }
  const auto id = message.partitions.front();
  if (outcome_ || message.marker_id != marker_.id || !sources_.contains(from) ||
      std::ranges::count(sources_.at(from), id) == 0) {
    return;
  }
  if (message.type == BackupMessage::Type::kRelease) {
    return fail_attempt(fmt::format("node {} could not capture its partitions", from.value()));
  }
  if (auto remote = decode_message<CapturedPartition>(message.body)) {
    remote->source = from;
    remote_ -= captured().emplace(id, std::move(*remote)).second ? 1 : 0;
  }
}

void BackupCut::close(Output& out) {
  tell_sources(BackupMessage::Type::kRelease);
  if (capture_ != nullptr) {
    capture_->close(out);
  }
}

void BackupCut::fail_attempt(const std::string& reason) {
  tell_sources(BackupMessage::Type::kRelease);
  marker_.id = 0;
  committed_ = false;
  capture_.reset();
  sources_.clear();
  prepared_.clear();
  remote_ = 0;
  retry_at_ = deps_.runtime.now().mono + kAttemptInterval;
  if (retry_at_ > deadline_) {
    outcome_ = fail(ErrorCode::kTimeout, "no consistent cut could be taken in {} s: {}",
                    kCutTimeout / 1s, reason);
  }
}

}  // namespace kvorum::node
