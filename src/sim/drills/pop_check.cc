#include "sim/drills/pop_check.h"

#include <fmt/format.h>

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "sim/invariants/census.h"

namespace kvorum::sim {
namespace {

constexpr const char* kPopTag = "{pops}";
constexpr Duration kPopSettlingTime = 300ms;  // many network delays
constexpr Duration kPopReplyDelay = 100ms;
constexpr Duration kPopTimeout = 2s;  // a silent node may cost 1 s of it
constexpr int kFrozenConsumers = 4;
constexpr const char* kPushWithTtl =
    "redis.call('RPUSH', KEYS[1], 'a') return redis.call('EXPIRE', KEYS[1], 1000000000)";

// One attempt, with a queue of its own. The public methods return a complaint, or an empty string.
class PopTrial {
 public:
  PopTrial(Caller& caller, NodeId origin, NodeId host, std::string key)
      : caller_(caller), origin_(origin), host_(host), key_(std::move(key)) {}
  PopTrial(const PopTrial&) = delete;
  ~PopTrial() {
    delay_replies({});
    for (const auto& consumer : consumers_) {
      caller_.close(consumer.conn);
    }
  }

  std::string deliver() {
    const auto& consumer = block(origin_);
    if (!push("a") || !await(consumer)) {
      return complaint("a consumer gets no job");
    }
    return settled_length() == 0 ? "" : complaint("a delivered job is in the queue");
  }

  std::string close_during_reply() {
    const auto& consumer = block(origin_);
    delay_replies(kPopReplyDelay);
    push("a");
    await_length(0);
    caller_.close(consumer.conn);
    return settled_length() + (consumer.has_job() ? 1 : 0) == 1
               ? ""
               : complaint("the job of a closed connection is not put back once");
  }

  std::string close_with_ttl() {
    const auto& consumer = block(origin_);
    delay_replies(kPopReplyDelay);
    caller_.insist({host_}, {"EVAL", kPushWithTtl, "1", key_});
    await_length(0);
    caller_.close(consumer.conn);
    return settled_length() > 0 && caller_.insist({host_}, {"TTL", key_}).integer == -1
               ? complaint("a job that is put back has lost its queue's TTL")
               : "";
  }

  std::string break_during_reply() {
    const auto& consumer = block(origin_);
    delay_replies(kPopReplyDelay);
    caller_.insist({host_}, {"RPUSH", key_, "a", "b"});
    await_length(1);
    break_link();
    await(consumer);
    return settled_length() > 0 ? "" : complaint("one call has taken two jobs");
  }

  std::string break_after_empty_pop() {
    const auto& consumer = block(origin_);
    delay_replies(kPopReplyDelay);
    push("a");
    caller_.insist({host_}, {"LPOP", key_});
    caller_.run_for(2 * kPopSettlingTime);
    break_link();
    return push("b") && await(consumer) ? "" : complaint("an idle consumer has lost its wait");
  }

  std::string freeze_origin() {
    for (int i = 0; i < kFrozenConsumers; ++i) {
      block(origin_);
    }
    const auto& healthy = block(host_);
    caller_.cluster().freeze(origin_, true);
    const bool is_served = push("a") && await(healthy);
    caller_.cluster().freeze(origin_, false);
    return is_served ? "" : complaint("frozen consumers take or delay a job");
  }

 private:
  struct Consumer {
    bool has_job() const { return reply && !reply->is_error() && !reply->is_nil(); }

    std::uint64_t conn = 0;
    std::optional<wire::Reply> reply = {};
  };

  const Consumer& block(NodeId node) {
    auto& consumer = consumers_.emplace_back(Consumer{caller_.open(node)});
    if (caller_.is_open(consumer.conn)) {
      caller_.send(consumer.conn, {"BLPOP", key_, "0"}, Caller::kNoTimeout,
                   [&consumer](const wire::Reply& reply) { consumer.reply = reply; });
    }
    caller_.run_for(kPopSettlingTime);
    return consumer;
  }
  bool await(const Consumer& consumer) {
    caller_.run_until(kPopTimeout, [&] { return consumer.reply.has_value(); });
    return consumer.has_job();
  }
  bool push(const char* job) { return !caller_.insist({host_}, {"RPUSH", key_, job}).is_error(); }
  std::int64_t length() { return caller_.insist({host_}, {"LLEN", key_}).integer; }
  void await_length(std::int64_t most) {
    caller_.run_until(kPopTimeout, [&] { return length() <= most; });
  }
  std::int64_t settled_length() {
    caller_.run_for(kPopSettlingTime);
    return length();
  }
  void delay_replies(Duration delay) { caller_.cluster().network().clog(host_, origin_, delay); }
  // What is in transit is lost.
  void break_link() {
    delay_replies({});
    caller_.cluster().network().reset(host_, origin_);
    caller_.cluster().network().reset(origin_, host_);
  }
  std::string complaint(const char* what) const {
    return fmt::format("{}, at node {} with host {}", what, origin_.value(), host_.value());
  }

  Caller& caller_;
  NodeId origin_;
  NodeId host_;
  std::string key_;
  std::deque<Consumer> consumers_;
};

std::optional<NodeId> node_without(Cluster& cluster, PartitionId partition) {
  for (const auto node : cluster.nodes_in_service()) {
    if (cluster.running(node) && cluster.servers().at(node)->node().group(partition) == nullptr) {
      return node;
    }
  }
  return std::nullopt;
}

}  // namespace

void check_forwarded_pops(Caller& caller) {
  auto& cluster = caller.cluster();
  const auto partition = cluster.partition_of("main", kPopTag);
  const auto origin = node_without(cluster, partition);
  if (!origin || cluster.placement(partition) == nullptr) {
    return;
  }
  int attempts = 0;
  for (const auto scenario :
       {&PopTrial::deliver, &PopTrial::close_during_reply, &PopTrial::break_during_reply,
        &PopTrial::break_after_empty_pop, &PopTrial::close_with_ttl, &PopTrial::freeze_origin}) {
    require_at_rest(caller, "a forwarded pop takes one job, for a live client", [&] {
      const auto host = cluster.leader(partition);
      if (!host || host == origin) {
        return std::string("the queue's partition has no leader on another node");
      }
      PopTrial trial(caller, *origin, *host, fmt::format("{}{}", kPopTag, attempts++));
      return (trial.*scenario)();
    });
  }
}

}  // namespace kvorum::sim
