#include "lab/runner/sim_play.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "lab/runner/actor.h"
#include "lab/runner/director.h"
#include "lab/runner/node_lanes.h"
#include "lab/runner/requests.h"
#include "lab/runner/sim_port.h"
#include "lab/scenario/form.h"
#include "sim/engine/clock.h"
#include "trace/tracer.h"

namespace kvorum::lab {
namespace {

constexpr Duration kStartPatience = 60s;
constexpr Duration kRestInterval = 10ms;  // between looks at whether the cluster is at rest
constexpr PartitionId kFirstPartition{1};

std::int64_t in_ms(Duration time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

// Good machines on a good network: what goes wrong is the scenario's. Small delays that differ a
// little, so that seeds differ in who comes first.
sim::Options options_of(const Scenario& scenario, const Formation& formation, std::uint64_t seed) {
  sim::Options options;
  options.seed = seed;
  options.nodes = scenario.nodes;
  options.zone_names = scenario.zones;
  options.main = formation.main;
  options.read_level = *parse_level(formation.level);  // `main` was described by it
  options.election_ms = in_ms(formation.election_timeout);
  options.heartbeat_ms = in_ms(formation.heartbeat);
  options.request_timeout_ms = in_ms(formation.request_timeout);
  options.delay_min_us = 50;
  options.delay_mean_us = 10;
  options.disk_min_us = 50;
  options.disk_mean_us = 10;
  options.drift_ppm = 0;
  return options;
}

// One node's trace in memory.
class SimTrace final : private trace::Sink {
 public:
  SimTrace(const sim::Cluster& cluster, sim::Server& server, const Keyspace& keyspace)
      : cluster_(cluster), tracer_(server.id(), keyspace, *this) {
    server.observe(tracer_);
  }

  const Bytes& bytes() const { return bytes_; }

 private:
  std::int64_t now_ns() override { return cluster_.now().time_since_epoch().count(); }
  std::size_t size() override { return bytes_.size(); }
  void append(ByteView bytes) override { bytes_ += bytes; }

  const sim::Cluster& cluster_;
  trace::Tracer tracer_;
  Bytes bytes_;
};

class SimVenue final : public Venue {
 public:
  SimVenue(const Scenario& scenario, const Formation& formation, const PlayOptions& options)
      : scenario_(scenario),
        seed_(options.seed),
        port_(options_of(scenario, formation, options.seed)),
        cluster_(port_.cluster()),
        host_{.nodes = port_.client_options(patience_of(scenario)),
              .wait = std::bind_front(&SimPort::wait, &port_),
              .think_time = std::chrono::microseconds(1)},
        asker_(host_.nodes) {
    if (options.watch) {
      for (const auto& [id, server] : cluster_.servers()) {
        traces_.push_back(std::make_unique<SimTrace>(cluster_, *server, formation.main));
      }
    }
  }

  // Until the cluster serves.
  Result<void> start();

  Duration now() override { return cluster_.now().time_since_epoch(); }
  std::int64_t wall_ms() override { return sim::Clock::kEpochMs + in_ms(now()); }
  void pause(Duration time) override {
    port_.wait([] { return false; }, time);
  }
  Result<void> look() override;

  Result<wire::Reply> ask(const std::vector<std::string>& words, bool is_read) override;
  Result<wire::Reply> ask_node(NodeId node, const std::vector<std::string>& words) override {
    asker_.go_to(host_.nodes.endpoints.at(node.value() - 1));
    return ask(words, true);
  }
  Result<void> put_links(const ExpandedFault& fault, const std::string& words) override;
  std::optional<NodeId> leader() override { return cluster_.leader(kFirstPartition); }
  Result<void> act(FaultVerb verb, NodeId node) override;
  Result<void> mend() override;

  void begin(const std::vector<ScenarioClient>& cast, Recorder& recorder) override;
  void attend(Duration at_most) override;
  void dismiss() override { port_.cancel_tasks(); }

  // After the play.
  void take(RunRecord& record);

 private:
  Cost cost_so_far();

  const Scenario& scenario_;
  const std::uint64_t seed_;
  std::vector<std::unique_ptr<SimTrace>> traces_;  // outlive the nodes
  SimPort port_;
  sim::Cluster& cluster_;
  ActorHost host_;
  client::Client asker_;
  std::deque<Actor> actors_;
  Recorder* recorder_ = nullptr;
  Cost bootstrap_cost_;
};

Result<void> SimVenue::look() {
  if (cluster_.failure() != sim::Failure::kNone) {
    return fail(ErrorCode::kGeneric, "an invariant was violated: {}", cluster_.why());
  }
  const bool stuck = std::ranges::all_of(
      actors_, [](const Actor& actor) { return actor.finished() || actor.awaits(); });
  const bool done = std::ranges::all_of(actors_, &Actor::finished);
  if (stuck && !done) {
    return fail(ErrorCode::kGeneric, "every client waits for another one");
  }
  return {};
}

Result<void> SimVenue::start() {
  for (std::uint32_t id = 1; id <= scenario_.nodes; ++id) {
    cluster_.start(NodeId(id));
  }
  const auto deadline = now() + kStartPatience;
  const auto lacks_zones = [this] {
    const auto& members = cluster_.members().members;
    return !scenario_.zones.empty() &&
           (members.empty() ||
            std::ranges::any_of(members, std::ranges::empty, &ClusterMember::zone));
  };
  while (lacks_zones() || !cluster_.unrest().empty()) {
    pause(kRestInterval);
    if (auto fine = look(); !fine) {
      return fine;
    }
    if (now() >= deadline) {
      return fail(ErrorCode::kTimeout, "the cluster is not ready: {}", cluster_.unrest());
    }
  }
  bootstrap_cost_ = cost_so_far();
  return {};
}

Result<wire::Reply> SimVenue::ask(const std::vector<std::string>& words, bool is_read) {
  const std::vector<ByteView> views(words.begin(), words.end());
  auto reply = asker_.call(views, is_read ? client::Repeat::kHarmless : client::Repeat::kNever);
  if (auto fine = look(); !reply && !fine) {
    return std::unexpected(std::move(fine.error()));
  }
  return reply ? no_error(words, std::move(*reply)) : reply;
}

Result<void> SimVenue::put_links(const ExpandedFault& fault, const std::string& words) {
  for (const auto& command : fault.commands) {
    if (command.verb == FaultCommand::Verb::kRule && is_of_node(command.kind) &&
        command.kind != FaultKind::kRate) {
      return fail(ErrorCode::kGeneric, "'{}' is not simulated; it needs real processes", words);
    }
    cluster_.fault(command);
  }
  return {};
}

Result<void> SimVenue::act(FaultVerb verb, NodeId node) {
  switch (verb) {
    case FaultVerb::kKill:
      cluster_.kill(node);
      return {};
    case FaultVerb::kStop:
      cluster_.stop(node);
      port_.wait([&] { return !cluster_.running(node); }, std::nullopt);
      return look();
    case FaultVerb::kRestart:
      cluster_.start(node);
      return {};
    case FaultVerb::kPause:
    case FaultVerb::kResume:
      cluster_.freeze(node, verb == FaultVerb::kPause);
      return {};
    case FaultVerb::kLinks:
      break;
  }
  return fail(ErrorCode::kGeneric, "a link fault cannot be applied to a node");
}

Result<void> SimVenue::mend() {
  for (std::uint32_t id = 1; id <= scenario_.nodes; ++id) {
    cluster_.freeze(NodeId(id), false);
    cluster_.start(NodeId(id));
  }
  return {};
}

void SimVenue::begin(const std::vector<ScenarioClient>& cast, Recorder& recorder) {
  recorder_ = &recorder;
  for (const auto& client : cast) {
    auto& actor = actors_.emplace_back(scenario_, client, seed_, host_, recorder);
    port_.spawn([&actor] { actor.run(); });
  }
}

Cost SimVenue::cost_so_far() {
  Cost cost;
  for (const auto& [id, server] : cluster_.servers()) {
    cost.messages += static_cast<std::int64_t>(server->messages_sent());
    cost.syncs += static_cast<std::int64_t>(server->disk_syncs());
  }
  return cost;
}

void SimVenue::take(RunRecord& record) {
  const auto total = cost_so_far();
  record.cost = {total.messages - bootstrap_cost_.messages, total.syncs - bootstrap_cost_.syncs};
  std::vector<trace::Event> events;
  for (const auto& node : traces_) {
    trace::decode_events(node->bytes(), events);
  }
  if (!traces_.empty()) {
    add_trace(std::move(events), record);
  }
}

// Also until a request has ended: a timed fault may have waited for that.
void SimVenue::attend(Duration at_most) {
  const auto behind = recorder_->behind();
  port_.wait(
      [&] {
        return recorder_->wants() || recorder_->behind() != behind ||
               recorder_->all_finished(actors_.size());
      },
      at_most);
}

}  // namespace

Result<RunRecord> play_simulated(const Scenario& scenario, const PlayOptions& options) {
  const auto formation = form(scenario);
  if (!formation) {
    return std::unexpected(formation.error());
  }
  SimVenue venue(scenario, *formation, options);
  if (auto started = venue.start(); !started) {
    return std::unexpected(std::move(started.error()));
  }
  auto record = conduct(scenario, venue, options);
  if (auto fine = venue.look(); record && !fine) {
    return std::unexpected(std::move(fine.error()));
  }
  if (record) {
    record->simulated = true;
    venue.take(*record);
  }
  return record;
}

}  // namespace kvorum::lab
