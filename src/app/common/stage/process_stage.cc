#include "app/common/stage/process_stage.h"

#include <fmt/format.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <set>
#include <utility>

#include "access/password.h"
#include "app/common/config/certificates.h"
#include "app/common/files.h"
#include "app/common/local_cluster/cluster_zones.h"
#include "client/login.h"
#include "lab/scenario/form.h"

namespace kvorum::app {
namespace {

using Clock = std::chrono::steady_clock;

constexpr Duration kLookInterval = 5ms;

std::int64_t in_ms(Duration time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

Result<ClusterConfig> configure(const lab::Scenario& scenario) {
  auto formation = lab::form(scenario);
  if (!formation) {
    return std::unexpected(std::move(formation.error()));
  }
  const auto login = client::find_login();
  if (!login) {
    return std::unexpected(login.error());
  }
  ClusterConfig config;
  if (*login) {
    config.password = access::hash_password((*login)->password);
    config.tls = "nodes.pem";
  }
  std::random_device random;
  while (!config.cluster) {
    config.cluster = ClusterId(std::uint64_t{random()} << 32 | random());
  }
  config.databases = 1;  // as in the simulator
  config.level = formation->level;
  config.main = std::move(formation->main);
  config.election_timeout_ms = in_ms(formation->election_timeout);
  config.heartbeat_ms = in_ms(formation->heartbeat);
  config.request_timeout_ms = in_ms(formation->request_timeout);
  std::set<std::uint16_t> used(scenario.ports.begin(), scenario.ports.end());
  for (std::uint32_t id = 1; id <= scenario.nodes; ++id) {
    NodeConfig node;
    node.id = NodeId(id);
    const auto asked = id <= scenario.ports.size() ? scenario.ports[id - 1] : std::uint16_t{0};
    for (auto* port : {&node.resp_port, &node.peer_port}) {
      do {  // the system may choose the same one again
        const auto free = free_port();
        if (!free) {
          return std::unexpected(free.error());
        }
        *port = *free;
      } while (!used.insert(*port).second);
    }
    node.resp_port = asked != 0 ? asked : node.resp_port;
    config.nodes.push_back(node);
  }
  return config;
}

// Of a closed cluster; this program's clients believe it from now on.
Result<void> write_certificate(const std::string& directory, const ClusterConfig& config) {
  if (config.tls.empty()) {
    return {};
  }
  const auto file = std::filesystem::path(directory) / config.tls;
  client::believe_alone(file.string(), file.string(), "");
  const auto cluster = fmt::format("{:016x}", config.cluster.value());
  return write_secret(file, make_certificates(cluster, {"127.0.0.1"}).node);
}

}  // namespace

ProcessStage::ProcessStage(const std::string& directory, ClusterConfig config)
    : dir_(directory), config_(std::move(config)), frozen_(config_.nodes.size(), false) {
  for (const auto& node : config_.nodes) {
    endpoints_.push_back(endpoint_of(node));
    members_.emplace_back();
  }
}

Result<std::unique_ptr<ProcessStage>> ProcessStage::start(const lab::Scenario& scenario,
                                                          const std::string& directory,
                                                          bool traced) {
  auto config = configure(scenario);
  if (!config) {
    return std::unexpected(std::move(config.error()));
  }
  for (const auto& node : config->nodes) {
    if (const auto taken = taken_port(node)) {
      return fail(ErrorCode::kIo, "{}", *taken);
    }
  }
  std::unique_ptr<ProcessStage> stage(new ProcessStage(directory, std::move(*config)));
  if (auto locked = stage->dir_.lock(true); !locked) {
    return std::unexpected(std::move(locked.error()));
  }
  if (auto made = write_certificate(directory, stage->config_); !made) {
    return std::unexpected(std::move(made.error()));
  }
  if (auto written = stage->dir_.write_config(stage->config_); !written) {
    return std::unexpected(std::move(written.error()));
  }
  if (auto written = stage->dir_.write_zones(scenario.node_zones()); !written) {
    return std::unexpected(std::move(written.error()));
  }
  if (traced) {
    stage->dir_.enable_traces();
  }
  auto members = start_all(stage->dir_, stage->config_, Orphan::kDies);
  if (!members) {
    return std::unexpected(std::move(members.error()));
  }
  for (auto& one : *members) {
    const auto id = one.config.id;
    stage->member(id) = std::move(one);
  }
  if (auto spread = await_zones(stage->dir_, stage->config_); !spread) {
    return std::unexpected(std::move(spread.error()));
  }
  if (auto whole = stage->await_whole(); !whole) {
    return std::unexpected(std::move(whole.error()));
  }
  return stage;
}

// Until every replica may answer by itself. Before that, a scenario that keeps nodes apart would
// find replicas that think the others may know more.
Result<void> ProcessStage::await_whole() {
  const auto deadline = Clock::now() + kStartPatience;
  for (const auto& node : config_.nodes) {
    for (;;) {
      const auto status = ask_status(node);
      if (status && status->leaderless.refilling == 0) {
        break;
      }
      if (interrupted()) {
        return fail(ErrorCode::kGeneric, "interrupted");
      }
      if (Clock::now() >= deadline) {
        return fail(ErrorCode::kTimeout, "node {} is not ready yet: {}", node.id.value(),
                    status ? "it is still refilling from other replicas" : status.error().detail);
      }
      interrupted_ = held_signal(kLookInterval) != 0;
    }
  }
  return {};
}

ProcessStage::~ProcessStage() { stop(); }

void ProcessStage::stop() {
  std::vector<Member> up;
  for (auto& one : members_) {
    if (one) {
      one->process.signal(SIGCONT);
      up.push_back(std::move(*one));
      one.reset();
    }
  }
  stop_all(up);
  for (const auto& node : config_.nodes) {
    std::error_code ignored;
    std::filesystem::remove(dir_.trace_path(node.id), ignored);
  }
}

void ProcessStage::restart_trace() {
  for (const auto& node : config_.nodes) {
    std::error_code ignored;
    std::filesystem::resize_file(dir_.trace_path(node.id), 0, ignored);
    static_cast<void>(
        ask_status(node));  // so that the node records its state before the run begins
  }
}

std::vector<trace::Event> ProcessStage::read_trace() {
  std::vector<trace::Event> events;
  for (const auto& node : config_.nodes) {
    std::ifstream file(dir_.trace_path(node.id), std::ios::binary);
    trace::decode_events(Bytes(std::istreambuf_iterator<char>(file), {}), events);
  }
  return events;
}

void ProcessStage::end(NodeId node, int signal) {
  if (auto& one = member(node)) {
    one->process.signal(SIGCONT);
    one->process.signal(signal);
    if (!one->process.wait(kStopPatience)) {
      one->process.signal(SIGKILL);
      one->process.wait(kStopPatience);
    }
    one.reset();
  }
  frozen_[node.value() - 1] = false;
}

Result<void> ProcessStage::run(NodeId node) {
  auto& one = member(node);
  if (one && one->process.wait(Duration())) {
    one.reset();  // it ended by itself
  }
  if (one) {
    return {};
  }
  auto process = dir_.start(node, Orphan::kDies);
  if (!process) {
    return std::unexpected(std::move(process.error()));
  }
  one = Member{*config_.find(node), std::move(*process)};
  return await(dir_, *one, Readiness::kAnswers, Clock::now() + kStartPatience);
}

Result<void> ProcessStage::act(lab::FaultVerb verb, NodeId node) {
  using lab::FaultVerb;
  const bool silences =
      verb == FaultVerb::kKill || verb == FaultVerb::kStop || verb == FaultVerb::kPause;
  if (silences && before_silence_ && member(node) && !frozen_[node.value() - 1]) {
    before_silence_(node);
  }
  switch (verb) {
    case FaultVerb::kKill:
      end(node, SIGKILL);
      return {};
    case FaultVerb::kStop:
      end(node, SIGTERM);
      return {};
    case FaultVerb::kRestart:
      return run(node);
    case FaultVerb::kPause:
    case FaultVerb::kResume:
      if (const auto& one = member(node)) {
        one->process.signal(verb == FaultVerb::kPause ? SIGSTOP : SIGCONT);
        frozen_[node.value() - 1] = verb == FaultVerb::kPause;
      }
      return {};
    case FaultVerb::kLinks:
      break;
  }
  return fail(ErrorCode::kGeneric, "a link fault cannot be applied to a process");
}

Result<void> ProcessStage::mend() {
  for (const auto& node : config_.nodes) {
    if (frozen_[node.id.value() - 1]) {
      static_cast<void>(act(lab::FaultVerb::kResume, node.id));
    }
    if (auto up = run(node.id); !up) {
      return up;
    }
  }
  return {};
}

bool ProcessStage::interrupted() {
  interrupted_ = interrupted_ || held_signal(Duration()) != 0;
  return interrupted_;
}

}  // namespace kvorum::app
