#include "sim/drills/timed_overlap.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "node/replication/ordered/overlap.h"

namespace kvorum::sim {
namespace {

constexpr int kBatchesInFlight = node::Overlap::kMaxInFlight;
constexpr Duration kOverlapLocalWork = 25ms;
constexpr Duration kOverlapTimeout = 10s;
constexpr Duration kOverlapMeasuringTime = 3s;  // until the nodes know their round trips

class TimedOverlap {
 public:
  TimedOverlap(Caller& caller, std::string keyspace, NodeId leader);
  void run();

 private:
  const raft::Raft& group() const {
    return *cluster_.servers().at(leader_)->node().group(partition_);
  }
  Duration distance(NodeId node) const { return round_trip(cluster_.options(), leader_, node); }
  Duration floor(NodeId node) const {
    return distance(node) + (node != leader_ ? to_rest_of_majority_ : to_majority_);
  }
  void pause() {
    caller_.run_for((distance(follower_) + to_majority_) / kBatchesInFlight +
                    node::Overlap::kMinInterval);
  }
  void request(NodeId node, const char* command, bool is_timed);
  void await_replies();
  void lose_a_batch();

  Caller& caller_;
  Cluster& cluster_;
  std::string keyspace_;
  PartitionId partition_;
  NodeId leader_;
  NodeId follower_;
  Duration to_majority_{};
  Duration to_rest_of_majority_{};  // if the follower is part of it
  std::int64_t acknowledged_ = 0;   // the counter's highest value in any reply
  int unanswered_ = 0;
  std::string complaint_;
};

TimedOverlap::TimedOverlap(Caller& caller, std::string keyspace, NodeId leader)
    : caller_(caller),
      cluster_(caller.cluster()),
      keyspace_(std::move(keyspace)),
      partition_(cluster_.partition_of(keyspace_, "")),
      leader_(leader) {
  auto voters = group().config().voters;
  std::ranges::stable_sort(voters, {}, [this](NodeId node) { return distance(node); });
  follower_ = voters.back();
  to_majority_ = distance(voters[voters.size() / 2]);
  to_rest_of_majority_ = distance(voters[std::max<std::size_t>(voters.size() / 2, 1) - 1]);
}

void TimedOverlap::request(NodeId node, const char* command, bool is_timed) {
  const auto trips = floor(node);
  const auto limit = trips + trips / kBatchesInFlight + kOverlapLocalWork;
  const auto done = [=, this, start = cluster_.now(),
                     least = acknowledged_](const wire::Reply& reply) {
    --unanswered_;
    const auto took = cluster_.now() - start;
    const auto value = parse_number<std::int64_t>(reply.text).value_or(reply.integer);
    if (reply.is_error()) {
      complaint_ = fmt::format("{} at node {} fails with {}", command, node.value(), reply.text);
    } else if (value < least) {
      cluster_.fail(
          Failure::kSafety, "overlapping requests are linearizable",
          fmt::format("{} at node {} returns {} after {}", command, node.value(), value, least));
    } else if (is_timed && took > limit) {
      complaint_ = fmt::format("{} at node {} takes {} ms, limit {}", command, node.value(),
                               took / 1ms, limit / 1ms);
    }
    acknowledged_ = std::max(acknowledged_, value);
  };
  ++unanswered_;
  caller_.call({node, keyspace_}, {"KV.AT", "linearizable", command, "overlap"}, done,
               kOverlapTimeout);
}

void TimedOverlap::await_replies() {
  caller_.run_until(3 * kOverlapTimeout, [this] { return unanswered_ == 0; });
}

// Each write is at most one entry, and one resend repeats at most those in flight.
void TimedOverlap::lose_a_batch() {
  constexpr int kWrites = 2 * kBatchesInFlight;
  constexpr std::uint64_t kOtherEntries = 4;
  const auto before = group().last_index();
  cluster_.network().cut(follower_, leader_);
  for (int i = 0; i < kWrites; ++i) {
    request(follower_, "INCR", false);
    pause();
    cluster_.network().heal(follower_, leader_);
  }
  await_replies();
  if (const auto entries = group().last_index() - before;
      entries > kWrites + kBatchesInFlight + kOtherEntries) {
    complaint_ = fmt::format("after a lost batch, {} writes take {} log entries", kWrites, entries);
  }
}

void TimedOverlap::run() {
  constexpr int kWarmUpSteps = 3 * kBatchesInFlight;  // until the nodes know the usual duration
  const auto term = group().term();
  const auto config = group().config_index();
  for (int step = 0; step < kWarmUpSteps + kBatchesInFlight; ++step) {
    for (const auto node : {leader_, follower_}) {
      request(node, "INCR", step >= kWarmUpSteps);
      request(node, "GET", step >= kWarmUpSteps);
    }
    pause();
  }
  await_replies();
  request(follower_, "INCR", true);  // no later entry carries its commit
  await_replies();
  for (const auto* const command : {"INCR", "GET"}) {  // only its timer starts the second one
    request(leader_, command, true);
    caller_.run_for(node::Overlap::kMinInterval / 2);
    request(leader_, command, true);
    await_replies();
  }
  lose_a_batch();
  if (!complaint_.empty() && group().term() == term && group().config_index() == config &&
      group().role() == raft::Role::kLeader) {
    cluster_.fail(Failure::kLiveness, "requests overlap their round trips",
                  fmt::format("with leader {}, {}", leader_.value(), complaint_));
  }
}

}  // namespace

void time_overlap(Caller& caller, const std::string& keyspace) {
  auto& cluster = caller.cluster();
  if (cluster.options().distance_ms == 0 || cluster.options().nodes == 1) {
    return;
  }
  cluster.network().resume();
  caller.run_for(kOverlapMeasuringTime);
  if (const auto leader = cluster.leader(cluster.partition_of(keyspace, ""))) {
    TimedOverlap(caller, keyspace, *leader).run();
  }
  cluster.network().calm();
}

}  // namespace kvorum::sim
