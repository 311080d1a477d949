#include "sim/loads/liveness/progress_clients.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

constexpr Duration kTimedRequestPause = 100ms;  // mean, at each node
constexpr Duration kTimedReplyTimeout = 7s;     // longer than the server's request timeout
constexpr Duration kWaiterSetupTime = 100ms;
constexpr std::uint64_t kTimedKeys = 64;
constexpr const char* kTimedChannel = "timed";

// What a request may cost at a node that has a replica.
struct RequestCost {
  TimedOperation::Kind kind;
  const char* level;
  Share share;  // of the replicas that it needs; kCount means one
  int round_trips;
};

// Two round trips: to the leader, and from there to a majority. A read needs the second one too if
// commit offers stop while one is open. send_request() allows only one where they never stop.
constexpr std::array<RequestCost, 7> kOrderedCosts = {{
    {TimedOperation::Kind::kWrite, "linearizable", Share::kMajority, 2},
    {TimedOperation::Kind::kWrite, "sequential", Share::kMajority, 2},
    {TimedOperation::Kind::kRead, "linearizable", Share::kMajority, 2},
    {TimedOperation::Kind::kRead, "lease", Share::kMajority, 2},
    {TimedOperation::Kind::kRead, "bounded:1s", Share::kMajority, 2},
    {TimedOperation::Kind::kRead, "sequential", Share::kCount, 0},
    {TimedOperation::Kind::kRead, "prefix", Share::kCount, 0},
}};

// A read of several replicas needs a second round trip to repair those that differ.
constexpr std::array<RequestCost, 8> kLeaderlessCosts = {{
    {TimedOperation::Kind::kWrite, "eventual", Share::kCount, 0},
    {TimedOperation::Kind::kWrite, "session", Share::kCount, 0},
    {TimedOperation::Kind::kWrite, "quorum", Share::kMajority, 1},
    {TimedOperation::Kind::kWrite, "all", Share::kAll, 1},
    {TimedOperation::Kind::kRead, "eventual", Share::kCount, 0},
    {TimedOperation::Kind::kRead, "session", Share::kCount, 0},
    {TimedOperation::Kind::kRead, "quorum", Share::kMajority, 2},
    {TimedOperation::Kind::kRead, "all", Share::kAll, 2},
}};

// The consumer's node learns of the job, and then commits the pop like any write.
constexpr int kJobRoundTrips = 3;

std::string error_in(const wire::Reply& reply) { return reply.is_error() ? reply.text : ""; }

}  // namespace

ProgressClients::ProgressClients(Caller& caller, ProgressCheck& check)
    : caller_(caller),
      cluster_(caller.cluster()),
      check_(check),
      random_(chance_of(cluster_.options().seed, "timed clients")) {}

void ProgressClients::connect_waiters(const std::string& idle_keyspace) {
  const auto table = cluster_.table();  // the original may change while the simulation runs
  const auto* idle = table.find(ByteView(idle_keyspace));
  if (idle != nullptr && check_.begin(Kind::kWrite, NodeId(), *idle, "").majority() <= 2 &&
      cluster_.options().leaseholders_ms == 0) {
    keyspace_with_offers_ = idle_keyspace;
  }
  for (const auto node : cluster_.nodes_in_service()) {
    subscribe(node);
    for (const auto& keyspace : table.keyspaces) {
      if (keyspace.leaderless() || keyspace.name == keyspace_with_offers_) {
        continue;
      }
      const JobQueue queue{static_cast<JobQueue::Kind>(random_.below(JobQueue::kKinds)),
                           fmt::format("{{timed{}}}", node.value())};
      if (queue.kind == JobQueue::Kind::kStreamGroup) {
        caller_.insist({node, keyspace.name}, queue.create_group());
      }
      consume(consumers_.emplace_back(Consumer{node, keyspace, queue}));
    }
  }
  caller_.run_for(kWaiterSetupTime);
}

void ProgressClients::start_requests() {
  phase_ = Phase::kSettling;
  for (const auto node : check_.core()) {
    pause(senders_.emplace_back(node));
  }
}

void ProgressClients::measure(Duration duration) {
  phase_ = Phase::kMeasuring;
  for (auto& consumer : consumers_) {
    if (check_.outage().is_in_core(consumer.node)) {
      const Duration pause(random_.below(bound_of(duration.count())));
      cluster_.events().after(pause, [this, &consumer] { produce(consumer); });
    }
  }
  caller_.run_for(duration);
  phase_ = Phase::kDraining;
  caller_.run_until(2 * kTimedReplyTimeout, [this] { return open_calls_ == 0; });
  caller_.run_until(kTimedReplyTimeout, [this] { return !is_waiting(); });
  phase_ = Phase::kOver;
  close_waiters();
}

void ProgressClients::pause(NodeId& node) {
  senders_.wait(node, draw_exponential(random_, kTimedRequestPause));
}

// A sender does not wait for replies, so that a slow request delays no other.
void ProgressClients::send_next(NodeId& node) {
  if (!caller_.is_open(subscribers_[node].conn)) {
    if (phase_ == Phase::kMeasuring) {
      check_.finish({Kind::kMessage, node, cluster_.now()}, "a closed connection");
    }
    subscribe(node);
  }
  random_.chance(1, 10) ? publish(node) : send_request(node);
  pause(node);
}

void ProgressClients::call(const TimedOperation& operation, const Caller::Args& args,
                           const Caller::Done& done) {
  const bool is_checked = phase_ == Phase::kMeasuring;
  open_calls_ += is_checked ? 1 : 0;
  const auto finish = [=, this](const wire::Reply& reply) {
    if (is_checked) {
      --open_calls_;
      auto timed = operation;
      timed.round_trips += may_ask_again(operation, args.back()) ? 1 : 0;
      check_.finish(std::move(timed), error_in(reply));
    }
    done ? done(reply) : void();
  };
  caller_.call({operation.node, operation.keyspace.empty() ? "main" : operation.keyspace}, args,
               finish, kTimedReplyTimeout);
}

// A leaderless read of two replicas starts again if a write reaches its own replica meanwhile.
bool ProgressClients::may_ask_again(const TimedOperation& operation, const std::string& key) const {
  const auto write = written_at_.find({operation.keyspace, key});
  return operation.is_leaderless && operation.kind == Kind::kRead && operation.quorum == 2 &&
         write != written_at_.end() &&
         write->second + check_.longest_round_trip() >= operation.start;
}

void ProgressClients::send_request(NodeId node) {
  const auto& keyspaces = cluster_.table().keyspaces;
  // The last one is leaderless, and gets a double share because most are ordered.
  const auto& keyspace =
      keyspaces[std::min(random_.below(keyspaces.size() + 1), std::uint64_t{keyspaces.size() - 1})];
  const auto costs = keyspace.leaderless() ? std::span<const RequestCost>(kLeaderlessCosts)
                                           : std::span<const RequestCost>(kOrderedCosts);
  const auto& cost = costs[random_.below(costs.size())];
  const auto key = fmt::format("timed{}", random_.below(kTimedKeys));
  auto operation = check_.begin(cost.kind, node, keyspace, key);
  operation.level = cost.level;
  operation.quorum = quorum_of(1, cost.share, operation.replicas.size());
  operation.round_trips = cost.round_trips;
  if (keyspace.name == keyspace_with_offers_) {
    if (operation.level == "lease") {
      operation.level = "linearizable";
    }
    // A voter of three is a majority together with the leader.
    if (operation.has_replica() && operation.majority() <= 2) {
      operation.round_trips = std::min(cost.round_trips, 1);
    }
  }
  if (cost.kind == Kind::kWrite) {
    written_at_[{keyspace.name, key}] = cluster_.now();
  }
  const auto& level = operation.level;
  call(operation, cost.kind == Kind::kWrite ? Caller::Args{"KV.AT", level, "SET", key, "v"}
                                            : Caller::Args{"KV.AT", level, "GET", key});
}

void ProgressClients::publish(NodeId node) {
  const auto message = fmt::to_string(messages_++);
  TimedOperation operation{Kind::kPublish, node, cluster_.now()};
  operation.round_trips = 1;
  call(operation, {"PUBLISH", kTimedChannel, message});
  operation.kind = Kind::kMessage;
  for (const auto receiver : check_.core()) {
    if (auto& subscriber = subscribers_[receiver];
        phase_ == Phase::kMeasuring && subscriber.is_confirmed) {
      operation.node = receiver;
      subscriber.awaited.emplace(message, operation);
    }
  }
}

void ProgressClients::subscribe(NodeId node) {
  auto& subscriber = subscribers_[node] = {};
  subscriber.conn = caller_.open(node, [this, &subscriber](const wire::Reply& push) {
    if (const auto found = subscriber.awaited.extract(push.elements.back().text)) {
      check_.finish(found.mapped());
    }
  });
  const std::array<Caller::Args, 2> commands = {{{"HELLO", "3"}, {"SUBSCRIBE", kTimedChannel}}};
  caller_.send_all(subscriber.conn, commands, kTimedReplyTimeout,
                   [this, &subscriber](const wire::Reply& reply) {
                     subscriber.is_confirmed = reply.type == wire::Reply::Type::kPush;
                     reply.is_error() ? caller_.close(subscriber.conn) : void();
                   });
}

// A consumer that blocked before the faults must wait through them. One that blocks again while
// the cluster settles may get another error.
void ProgressClients::consume(Consumer& consumer) {
  const auto on_reply = [this, &consumer, began = phase_](const wire::Reply& reply) {
    caller_.close(consumer.conn);
    if (!reply.is_error() && !reply.is_nil()) {
      // The job can overtake the reply to its producer.
      consumer.has_job = true;
      if (const auto job = std::exchange(consumer.job, std::nullopt)) {
        check_.finish(*job);
      }
      return;
    }
    if (began != Phase::kSettling) {
      check_.finish(
          check_.begin(Kind::kIdleWait, consumer.node, consumer.keyspace, consumer.queue.key),
          reply.is_nil() ? "a timeout that it did not ask for" : reply.text);
    }
    cluster_.events().after(kTimedRequestPause, [this, &consumer] {
      if (phase_ != Phase::kOver && check_.outage().is_in_core(consumer.node)) {
        consume(consumer);
      }
    });
  };
  consumer.conn = caller_.open(consumer.node);
  caller_.send(consumer.conn, {"SELECT", consumer.keyspace.name}, Caller::kNoTimeout,
               [](const wire::Reply&) {});
  caller_.send(consumer.conn, consumer.queue.dequeue(random_, 0), Caller::kNoTimeout, on_reply);
}

void ProgressClients::produce(Consumer& consumer) {
  const auto core = check_.core();
  auto push = check_.begin(Kind::kWrite, core[random_.below(core.size())], consumer.keyspace,
                           consumer.queue.key);
  push.round_trips = kOrderedCosts.front().round_trips;
  call(push, consumer.queue.enqueue(0), [this, &consumer](const wire::Reply& reply) {
    if (reply.is_error()) {
      return;
    }
    auto job = check_.begin(Kind::kJob, consumer.node, consumer.keyspace, consumer.queue.key);
    job.round_trips = kJobRoundTrips;
    if (consumer.has_job) {
      check_.finish(std::move(job));
    } else {
      consumer.job = std::move(job);
    }
  });
}

bool ProgressClients::is_waiting() const {
  return std::ranges::any_of(consumers_, [](const Consumer& one) { return one.job.has_value(); }) ||
         std::ranges::any_of(subscribers_,
                             [](const auto& one) { return !one.second.awaited.empty(); });
}

void ProgressClients::close_waiters() {
  for (auto& consumer : consumers_) {
    caller_.close(consumer.conn);
    if (consumer.job) {
      check_.finish(*consumer.job, "no delivery");
    }
  }
  for (auto& [node, subscriber] : subscribers_) {
    caller_.close(subscriber.conn);
    for (const auto& [message, operation] : subscriber.awaited) {
      check_.finish(operation, "no delivery");
    }
  }
}

}  // namespace kvorum::sim
