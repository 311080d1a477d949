#include "node/replication/ordered/raft_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/clock_offset.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

constexpr FeatureVersion kOffsetHistorySince(ClockStep::kHistoryVersion);
// Election time-outs that others may be without the leader that this node hears.
constexpr int kUnledPatience = 3;
constexpr std::int64_t kMaxStampAgeMs = 60'000;
constexpr Duration kComplaintInterval = 10s;
constexpr Duration kCommitStoreDelay = 100ms;
constexpr std::size_t kWindowBytes = std::size_t{16} << 20;  // of log kept in memory too

}  // namespace

void RaftGroup::open(raft::Restored restored,
                     std::function<bool(const raft::SnapshotWrite&)> load_chunk, Now now) {
  raft::Options group;
  group.self = runtime_.self();
  group.seed = runtime_.options().seed * 1000003 + id_.value();
  group.election_timeout = runtime_.options().election_timeout;
  group.heartbeat = runtime_.options().heartbeat;
  group.leases = id_ != kMetaPartition;  // no client reads group 0, and it forms without delay
  // A node starts with the metadata that it knows to be committed, so that must not lag.
  group.commit_store_delay = id_ != kMetaPartition ? kCommitStoreDelay : Duration();
  group.window_bytes = std::min<std::uint64_t>(kWindowBytes, runtime_.options().log_keep_bytes);
  group.pace = &runtime_.pacer();
  group.windows = &runtime_.windows();
  group.load_chunk = std::move(load_chunk);
  clock_ = LogClock(restored.last_stamp, now.mono);
  core_ = std::make_unique<raft::Raft>(group, std::move(restored), now);
}

Now RaftGroup::log_now(Now now) {
  if (KVORUM_MUTANT(kStampByWall)) {
    return now;
  }
  if (!clock_.runs()) {
    // A new partition begins at the log time of group 0, so its versions follow all earlier ones.
    const auto& machine = *state_.machine;
    const auto& voters = core_->config().voters;
    const bool is_new =
        id_ != kMetaPartition && (!machine.applied() || core_->last_stamp() == WallMs());
    clock_.jump(is_new ? cluster_clock_.estimate_first_time(voters, now)
                       : cluster_clock_.estimate_time(voters, machine.clock_offset(),
                                                      clock_.reached(now.mono), now),
                now.mono);
  }
  return {now.mono, clock_.at(now.mono)};
}

void RaftGroup::advance_clock(Now now) {
  clock_.reach(core_->last_stamp(), now.mono);
  if (core_->role() != raft::Role::kLeader) {
    keeper_ = {};
    offset_index_ = Index();
    return;
  }
  const auto& voters = core_->config().voters;
  auto target = cluster_clock_.walls().of_most(voters, now);
  const auto offset = state_.machine->clock_offset();
  if (!target) {
    keeper_ = {};
  } else if (!KVORUM_MUTANT(kNoClockOffset) && !KVORUM_MUTANT(kSteerAtOnce)) {
    const auto log_time = clock_.at(now.mono);
    if (keeper_.agrees(offset.to_system(log_time), *target)) {
      target = offset.to_log(*target);
    } else {
      if (cluster_clock_.walls().majority_agrees(voters, ClockKeeper::kMaxSteeredMs * 1ms, now) ||
          KVORUM_MUTANT(kOffsetOfOneClock)) {
        keeper_.on_difference(
            {now.mono, log_time, *target, now.wall, cluster_clock_.system_time()});
      } else {
        keeper_ = {};
      }
      target.reset();
    }
  } else {
    target = offset.to_log(*target);
  }
  clock_.steer(target, now.mono);
}

void RaftGroup::propose_offset(const VersionGate& version, Now now) {
  const auto offset_ms = keeper_.wanted_ms();
  if (!offset_ms || state_.machine->applied() < offset_index_) {
    return;
  }
  const ClockStep step{*offset_ms,
                       version.allows(kOffsetHistorySince) ? ClockStep::kHistoryVersion : 0};
  if (core_->propose(EntryType::kEmpty, share(step.encode()), NodeId(), log_now(now))) {
    offset_index_ = core_->last_index();
  }
}

void RaftGroup::refresh_stamp(Now now) {
  if (core_->role() == raft::Role::kLeader && clock_.runs() &&
      clock_.at(now.mono) - core_->last_stamp() >= kMaxStampAgeMs &&
      state_.machine->clock_offset().has_lower_estimate()) {
    core_->propose(EntryType::kEmpty, share({}), NodeId(), log_now(now));
  }
}

WallMs RaftGroup::latest_time(Instant now) const {
  const auto leader = core_->leader();
  if (!leader || leader == runtime_.self()) {
    return clock_.at(now);
  }
  // The leader's readings are rounded down to milliseconds.
  return clock_.at(now + runtime_.windows().round_trip(leader) + 1ms);
}

Duration RaftGroup::distance() const {
  Duration longest{};
  for (const auto voter : core_->config().voters) {
    longest = std::max(longest, runtime_.windows().round_trip(voter));
  }
  return longest;
}

void RaftGroup::observe(const raft::Message& message, Now now) {
  const bool leads = message.type == raft::MessageType::kAppend ||
                     message.type == raft::MessageType::kHeartbeat ||
                     message.type == raft::MessageType::kSnapshot;
  if (message.log_time != WallMs() &&
      (!clock_.runs() || (leads && message.term >= core_->term()))) {
    // Every node stamps and expires leaderless keys by its own clock of group 0. In other groups
    // only the leader does, and a successor that lags just keeps keys for longer.
    if (id_ == kMetaPartition) {
      cluster_clock_.follow(clock_, message, now);
    } else {
      clock_.follow(message.log_time, now.mono, runtime_.options().heartbeat);
    }
  } else if (message.log_time != WallMs() && id_ == kMetaPartition && !core_->leader() &&
             cluster_clock_.is_provisional()) {
    // A reading that has waited is too low, and so may be the sender's own.
    auto corrected = clock_;
    cluster_clock_.follow(corrected, message, now);
    if (corrected.at(now.mono) > clock_.at(now.mono)) {
      clock_ = corrected;
    }
  }
  if (leads && message.term >= core_->term()) {
    if (id_ == kMetaPartition) {
      cluster_clock_.on_leader_time(message.term, message.log_time);
    }
    const auto before =
        std::exchange(heard_term_, message.term) == message.term ? heard_commit_ : Index();
    heard_commit_ = std::max({before, message.commit, message.snapshot.index});
    const bool from_scratch =
        message.type == raft::MessageType::kSnapshot || (!core_->commit() && !core_->votes());
    catch_up_.on_leader_commit(message.term, std::max(message.commit, message.snapshot.index),
                               from_scratch, now.mono);
  }
}

void RaftGroup::send(Output& out, raft::Message&& message, Now now) const {
  message.wall = now.wall;
  message.log_time = clock_.runs() ? clock_.at(now.mono) : WallMs();
  if (message.type == raft::MessageType::kPreVote && !membership_.reaches_all()) {
    message.round = raft::kMissesNodes;
  }
  out.messages.push_back({id_, std::move(message)});
}

void RaftGroup::drain(raft::Output& effects, Now now) {
  effects.clear();
  core_->drain(effects, log_now(now));
  catch_up_.on_own_commit(core_->term(), core_->commit(), now.mono);
  if (effects.false_leader && now.mono >= complain_at_) {
    complain_at_ = now.mono + kComplaintInterval;
    runtime_.log(LogLevel::kError,
                 fmt::format("partition {}: ignoring node {}, which was elected although it lacks "
                             "committed entries or its term had a leader; some node runs on an "
                             "older copy of its data directory",
                             id_.value(), effects.false_leader.value()));
  }
  if (effects.role_changed && core_->leader() && core_->term() != led_term_) {
    led_term_ = core_->term();
    ++elections_;
  }
}

bool RaftGroup::others_miss_leader(const raft::Output& effects, Now now) {
  if (effects.unled.empty()) {
    return false;
  }
  if (unled_at_ < now.mono - 3 * runtime_.options().election_timeout) {
    unled_since_ = now.mono;
  }
  unled_at_ = now.mono;
  if (now.mono - unled_since_ >= kUnledPatience * runtime_.options().election_timeout) {
    unled_since_ = now.mono;
    return true;
  }
  return false;
}

}  // namespace kvorum::node
