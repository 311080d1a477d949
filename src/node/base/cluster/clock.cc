#include "node/base/cluster/clock.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "node/base/options.h"

namespace kvorum::node {
namespace {

constexpr std::int64_t kRoundingErrorMs = 2;  // between two copies of the same time

}  // namespace

inline WallMs ClusterClock::log_time(Instant now) const {
  const auto time = meta_.clock().at(now);
  // A later leader may continue an earlier log time.
  return time < from_replicas_.time && meta_.raft().term() <= from_replicas_.term
             ? from_replicas_.time
             : time;
}

Now ClusterClock::now() const {
  const auto now = runtime_.now();
  if (KVORUM_MUTANT(kExpireByWall)) {
    return now;
  }
  auto time = log_time(now.mono);
  // If it is further ahead, the cluster continues another log time.
  if (time < confirmed_ && confirmed_ - time <= runtime_.options().max_clock_skew_ms) {
    time = confirmed_;
  }
  return {now.mono, meta_.clock().known() ? time : offset().estimate_log_time(now.wall, time)};
}

void ClusterClock::follow(LogClock& clock, const raft::Message& message, Now now) {
  const auto age = KVORUM_MUTANT(kDelayIgnored) ? WallClocks::Age()
                                                : walls_.age(message.from, message.wall, now);
  const WallMs sent(since_epoch(message.log_time) / 1ms);
  auto reading = sent + age.estimate_ms;
  const auto guess = offset().to_log(now.wall);
  if (!age.is_measured) {
    // Such an age may really be the lead of this node's wall clock. Nodes that pass the time back
    // and forth after their starts would add that lead again with every message.
    reading = std::min(reading, std::max(sent, guess));
  }
  if (age.is_stale) {
    // The age is real after a backlog, and not after a step of the sender's wall clock. The log
    // time is between the two results.
    if (!clock.runs()) {
      // Its own time is only a guess, which must not make up an age of hours.
      constexpr Duration kMaxFirstAge = 10s;
      const auto most = std::min(now.mono - runtime_.started(), kMaxFirstAge);
      reading = std::min(reading, sent + most / 1ms);
    }
    const auto own = clock.known() ? clock.at(now.mono) : guess;
    reading = std::clamp(own, sent, reading);
    if (reading == own && clock.runs()) {
      return;
    }
  }
  // Log time travels rounded down. Nodes that restart in turn copy it from each other, and would
  // lose a millisecond each time. The error below includes what this adds.
  if (guess > reading && guess <= reading + kRoundingErrorMs && !KVORUM_MUTANT(kRoundingAddsUp)) {
    reading = guess;
  }
  // Without a leader, an earlier time confirms nothing, because its sender may lag too.
  const bool lags =
      clock.runs() && !meta_.raft().leader() && clock.at(now.mono) - reading > kRoundingErrorMs;
  is_provisional_ =
      (is_provisional_ || !clock.runs()) && (!age.is_measured || age.is_stale || lags);
  clock.follow(reading, now.mono, runtime_.options().heartbeat);
  const auto time = clock.at(now.mono);
  error_ms_ = std::max(time - sent, sent + age.limit_ms - time);
}

std::optional<std::int64_t> ClusterClock::error_ms() const {
  const auto& raft = meta_.raft();
  if (!meta_.clock().runs() || !raft.leader()) {
    return std::nullopt;
  }
  return raft.role() == raft::Role::kLeader ? 0 : error_ms_;
}

// A peer is off by at most its round trip to the leader, and by what follow() adds for rounding.
// The detour via this node stands in for that round trip.
std::int64_t ClusterClock::error_to_peers_ms() const {
  return error_ms().value_or(0) + 2 * walls_.longest_round_trip() / 1ms + kRoundingErrorMs;
}

void ClusterClock::on_leaderless_message(const dynamo::Message& message) {
  on_reached_time(message.reached);
  if (message.time) {
    on_replica_time(message.time->earliest);
  }
}

void ClusterClock::on_replica_time(WallMs time) {
  if (meta_.clock().known()) {
    const auto [mono, own] = now();
    const auto limit = log_time(mono) + runtime_.options().max_clock_skew_ms;
    confirmed_ = time <= limit ? std::max(time, own) : own;
  }
}

// A follower's own clock is not enough: for a moment, it may still show an earlier leader's time.
dynamo::ReachedTime ClusterClock::reached_time() const {
  const auto now = runtime_.now().mono;
  const auto own = meta_.clock().at(now);
  if (const auto& raft = meta_.raft(); raft.role() == raft::Role::kLeader && meta_.clock().runs()) {
    return {raft.term(), own};
  }
  const auto passed = std::min(now - from_leader_at_, runtime_.options().election_timeout);
  return {from_leader_.term, std::min(own, std::min(own, from_leader_.time) + passed / 1ms)};
}

void ClusterClock::on_reached_time(const dynamo::ReachedTime& reached) {
  // A peer's invalid time must not expire every key.
  constexpr Duration kMaxLag = 60s;
  if (reached > from_replicas_ &&
      reached.time <= meta_.clock().at(runtime_.now().mono) + kMaxLag / 1ms) {
    from_replicas_ = reached;
  }
}

void ClusterClock::on_leader_time(Term term, WallMs log_time) {
  from_leader_ = {term, log_time};
  from_leader_at_ = runtime_.now().mono;
}

std::optional<WallMs> ClusterClock::estimate_time(const std::vector<NodeId>& nodes,
                                                  const ClockOffset& of_partition, WallMs stamp,
                                                  Now now) const {
  if (const auto& clock = meta_.clock(); clock.runs()) {
    // The partition's offset may be from before a step of the clocks. But its log time may also
    // have fallen behind that of group 0 in an earlier outage.
    const auto time = clock.at(now.mono);
    return nearer_to(stamp, time, of_partition.estimate_log_time(offset().to_system(time), stamp));
  }
  const auto system = walls_.of_most(nodes, now);
  if (!system) {
    return std::nullopt;
  }
  return KVORUM_MUTANT(kLastOffsetOnly) ? of_partition.to_log(*system)
                                        : of_partition.estimate_log_time(*system, stamp);
}

std::optional<WallMs> ClusterClock::estimate_first_time(const std::vector<NodeId>& nodes,
                                                        Now now) const {
  const auto& clock = meta_.clock();
  return clock.runs() ? clock.at(now.mono)
                      : estimate_time(nodes, offset(), clock.reached(now.mono), now);
}

void ClusterClock::check_skew() {
  const auto now = runtime_.now();
  if (meta_.clock().runs()) {
    if (const auto last = std::exchange(last_offset_, offset()); last && last->ms > offset().ms) {
      before_step_ = std::max(before_step_, last->to_system(log_time(now.mono)));
    }
  }
  const auto ahead_of = [&](const std::vector<NodeId>& nodes) {
    return now.wall - walls_.of_most(nodes, now).value_or(now.wall);
  };
  // A follower may know the other followers' clocks only from handshakes, which may have been late.
  // So it believes that its clock is right if that is near the leader's, and raises no new warning
  // while there is no leader.
  const auto leader = meta_.raft().leader();
  if (!leader && !skewed_) {
    return;
  }
  const auto of_leader = ahead_of({leader});
  const bool is_near_leader = leader && leader != runtime_.self() &&
                              std::abs(of_leader) <= runtime_.options().max_clock_skew_ms / 2;
  const auto ahead = is_near_leader ? of_leader : ahead_of(metadata_.voters());
  const bool off = std::abs(ahead) > runtime_.options().max_clock_skew_ms;
  if (off && !skewed_) {
    runtime_.log(LogLevel::kWarn,
                 fmt::format("clock skew: this node's clock is {} ms {} most other nodes",
                             std::abs(ahead), ahead > 0 ? "ahead of" : "behind"));
  } else if (!off && skewed_) {
    runtime_.log(LogLevel::kInfo, "this node's clock agrees with most other nodes again");
  }
  ahead_ms_ = ahead;
  skewed_ = off;
}

}  // namespace kvorum::node
