#include "lab/runner/actor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "lab/runner/play.h"
#include "lab/runner/requests.h"
#include "lab/runner/step_source.h"

namespace kvorum::lab {
namespace {

// From its own node on, round.
client::Options from(client::Options nodes, NodeId first) {
  auto& all = nodes.endpoints;
  std::rotate(all.begin(), all.begin() + (first.value() - 1), all.end());
  return nodes;
}

}  // namespace

Actor::Actor(const Scenario& scenario, ScenarioClient client, std::uint64_t seed,
             const ActorHost& host, Recorder& recorder)
    : scenario_(scenario),
      client_(std::move(client)),
      seed_(seed),
      prng_(chance_of(client_, seed)),
      host_(host),
      recorder_(recorder),
      dialect_(*host.dialect),
      connection_(from(host.nodes, dialect_.first(HistoryOp::kPut, client_.node))) {
  const auto reads = dialect_.first(HistoryOp::kGet, client_.node);
  if (reads != dialect_.first(HistoryOp::kPut, client_.node)) {
    reads_.emplace(from(host.nodes, reads));
  }
}

NodeId Actor::node_of(const client::Client& connection) const {
  const auto& endpoints = host_.nodes.endpoints;
  const auto at = std::ranges::find(endpoints, connection.endpoint());
  return NodeId(1 + static_cast<std::uint32_t>(at - endpoints.begin()));
}

void Actor::run() {
  StepSource steps(scenario_, client_, seed_);
  while (const auto step = steps.next(last_)) {
    take(*step);
    if (recorder_.stopped()) {
      return;
    }
  }
  finished_ = true;
  recorder_.finished(static_cast<std::int32_t>(client_.number), node_of(connection_));
}

void Actor::take(const Step& step) {
  if (const auto* operation = std::get_if<Operation>(&step)) {
    request(*operation);
    sleep(host_.think_time);
  } else if (const auto* await = std::get_if<Await>(&step)) {
    awaits_ = true;
    wait_until([&] { return recorder_.has_happened(*await); });
  } else if (const auto* fault = std::get_if<FaultAction>(&step)) {
    wait_until([this, number = recorder_.want(*fault)] { return recorder_.is_granted(number); });
  } else if (const auto* move = std::get_if<Move>(&step)) {
    connection_.go_to(host_.nodes.endpoints.at(move->node.value() - 1));
  } else {
    const auto time = draw(std::get<Sleep>(step).time, prng_);
    recorder_.add(EventKind::kSlept, static_cast<std::int32_t>(client_.number), NodeId(),
                  describe_time(time));
    sleep(time);
  }
}

void Actor::wait_until(const std::function<bool()>& condition) {
  const bool blocks = !condition();
  host_.wait(condition, std::nullopt);
  awaits_ = false;
  sleep(blocks ? host_.think_time : Duration::zero());
}

void Actor::sleep(Duration time) {
  if (time > Duration::zero()) {
    host_.wait([] { return false; }, time);
  }
}

void Actor::request(const Operation& operation) {
  auto request = dialect_.request(operation, client_, scenario_);
  auto& connection = operation.op == HistoryOp::kGet && reads_ ? *reads_ : connection_;
  if (const auto connected = connection.connect(); !connected) {
    const auto number = recorder_.begin(request.record);
    conclude(request, std::unexpected(connected.error()));
    last_ = request.record;
    return recorder_.end(number, std::move(request.record));
  }
  record_new_connection(connection);
  if (scenario_.local_write && operation.op != HistoryOp::kGet) {
    // Where it is refused, the write is forwarded as ever.
    constexpr ByteView kLead[] = {"KV.LEAD"};
    static_cast<void>(connection.call(kLead, client::Repeat::kHarmless));
  }
  send(connection, request);
  if (request.record.ended != Ended::kUnknown) {
    dialect_.settle(connection, client_, scenario_);
  }
}

void Actor::record_new_connection(const client::Client& connection) {
  const auto connections = connection_.connections() + (reads_ ? reads_->connections() : 0);
  if (connections != std::exchange(connections_, connections)) {
    const auto node = node_of(connection);
    recorder_.add(EventKind::kConnected, static_cast<std::int32_t>(client_.number), node,
                  fmt::format("node {}", node.value()));
  }
}

void Actor::send(client::Client& connection, sim::Request& request) {
  request.record.node = node_of(connection).value();
  const auto number = recorder_.begin(request.record);
  dialect_.send(connection, request);
  request.record.node = node_of(connection).value();  // a read may have moved on
  record_new_connection(connection);
  last_ = request.record;
  recorder_.end(number, std::move(request.record));
}

}  // namespace kvorum::lab
