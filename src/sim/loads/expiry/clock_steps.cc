// All wall clocks step together, as after a correction by NTP. Absolute times must then follow
// them, and relative TTLs must not. Or only some clocks are wrong, until a restart of all nodes
// corrects them. A restart may make a key expire late, but never early.
#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <vector>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class ClockSteps final : public Load {
 public:
  explicit ClockSteps(World& world) : Load(world, "clock steps") {}

  void prepare() override {
    if (options_.clock_steps == 0 && options_.wrong_clocks == 0) {
      return;
    }
    caller_.insist({caller_.any_node(random_)}, create_command(kNotesKeyspace));
    for (std::int64_t i = 0; i < options_.clock_steps; ++i) {
      step();
    }
    for (std::int64_t i = 0; i < options_.wrong_clocks; ++i) {
      // The first round has the case that the slower of two clocks decides.
      set_one_clock_wrong(i == 0 || random_.chance(1, 2) ? -kHourMs : kHourMs);
      set_majority_slow();
    }
  }

 private:
  static constexpr std::array kKeyspaces = {"main", kNotesKeyspace};
  static constexpr std::int64_t kTtlMs = 60'000;
  static constexpr std::int64_t kHourMs = 3'600'000;
  static constexpr std::int64_t kSlackMs = 1'200;

  void step() {
    const auto began = cluster_.now();
    write_keys();
    constexpr std::array<std::int64_t, 4> kStepsMs = {5'000, -5'000, 3'600'000, -3'600'000};
    const auto step_ms = kStepsMs.at(random_.below(kStepsMs.size()));
    has_near_offset_ = has_near_offset_ || step_ms == -5'000;
    for (const auto& [id, server] : cluster_.servers()) {
      server->clock().jump(step_ms);
    }
    caller_.run_for(5s);
    const bool restarts = random_.chance(1, 2);
    if (restarts) {
      kill_all();
      start_nodes(shuffled_nodes());
    }
    for (const auto* const keyspace : kKeyspaces) {
      const auto passed_ms = (cluster_.now() - began) / 1ms;
      const auto max_late_ms = restarts && has_near_offset_ ? passed_ms : 0;
      expect_ttl(keyspace, "relative", kTtlMs - passed_ms, max_late_ms);
      const auto wall = cluster_.servers().begin()->second->clock().now(cluster_.now()).wall;
      ask(keyspace, {"SET", "absolute", "v", "PXAT", fmt::to_string(wall.value() + kTtlMs)});
      expect_ttl(keyspace, "absolute", kTtlMs, 0);
    }
    ++counts_["clock steps checked"];
  }

  // Only a bare majority is up, and one of its clocks is wrong.
  void set_one_clock_wrong(std::int64_t error_ms) {
    const auto began = begin_round();
    const auto up = random_majority();
    const auto offset_ms = offset_at(up.front());
    kill_all();
    jump({up.front()}, error_ms);
    start_nodes(up);
    caller_.run_for(5s);
    if (up.size() > 1 && std::abs(offset_at(up.front()) - offset_ms) > kHourMs / 2) {
      cluster_.fail(Failure::kSafety, "an offset needs a majority of the clocks",
                    fmt::format("the offset follows the clock of node {}", up.front().value()));
    }
    end_round(began, {up.front()}, error_ms);
  }

  void set_majority_slow() {
    const auto began = begin_round();
    const auto slow = random_majority();
    jump(slow, -kHourMs);
    caller_.run_for(8s);
    const auto before_ms = script_time_ms();
    caller_.run_for(2s);
    if (const auto passed_ms = script_time_ms() - before_ms; passed_ms < 1'500) {
      cluster_.fail(Failure::kSafety, "TIME in scripts advances after a step back",
                    fmt::format("it advances by {} ms in 2 s", passed_ms));
    }
    end_round(began, slow, -kHourMs);
  }

  // Steps all clocks first, so that the correct offset is not 0. Returns when the TTLs began.
  Instant begin_round() {
    caller_.run_for(2s);  // for the newest cluster version
    jump(shuffled_nodes(), 2 * kHourMs);
    caller_.run_for(5s);
    const auto began = cluster_.now();
    write_keys();
    return began;
  }

  void end_round(Instant began, const std::vector<NodeId>& wrong, std::int64_t error_ms) {
    kill_all();
    jump(wrong, -error_ms);
    start_nodes(shuffled_nodes());
    for (const auto* const keyspace : kKeyspaces) {
      const auto ms = ask(keyspace, {"PTTL", "relative"}).integer;
      if (const auto left_ms = kTtlMs - (cluster_.now() - began) / 1ms; ms < left_ms - kSlackMs) {
        cluster_.fail(Failure::kSafety, "no key expires early",
                      fmt::format("the TTL in {} is {} ms instead of {}", keyspace, ms, left_ms));
      }
    }
    ++counts_["wrong clocks checked"];
  }

  std::vector<NodeId> shuffled_nodes() {
    std::vector<NodeId> nodes;
    for (const auto& [id, server] : cluster_.servers()) {
      const auto position = static_cast<std::ptrdiff_t>(random_.below(nodes.size() + 1));
      nodes.insert(nodes.begin() + position, id);
    }
    return nodes;
  }

  std::vector<NodeId> random_majority() {
    auto nodes = shuffled_nodes();
    nodes.resize(nodes.size() / 2 + 1);
    return nodes;
  }

  void jump(const std::vector<NodeId>& nodes, std::int64_t ms) {
    for (const auto id : nodes) {
      cluster_.servers().at(id)->clock().jump(ms);
    }
  }

  void kill_all() {
    for (const auto& [id, server] : cluster_.servers()) {
      cluster_.kill(id);
    }
    caller_.run_for(2s);
  }

  void start_nodes(const std::vector<NodeId>& nodes) {
    for (const auto id : nodes) {
      cluster_.start(id);
    }
    caller_.run_for(3s);
  }

  // Of group 0; 0 if the node has none.
  std::int64_t offset_at(NodeId id) {
    auto& server = *cluster_.servers().at(id);
    const auto* const machine = server.running() ? server.node().machine(kMetaPartition) : nullptr;
    return machine != nullptr ? machine->clock_offset().ms : 0;
  }

  std::int64_t script_time_ms() {
    return ask("main",
               {"EVAL", "local t = redis.call('TIME') return t[1] * 1000 + t[2] / 1000", "0"})
        .integer;
  }

  void write_keys() {
    for (const auto* const keyspace : kKeyspaces) {
      ask(keyspace, {"SET", "relative", "v", "PX", fmt::to_string(kTtlMs)});
    }
  }

  wire::Reply ask(const std::string& keyspace, Caller::Args args) {
    if (keyspace == kNotesKeyspace) {
      args.insert(args.begin(), {"KV.AT", "all"});
    }
    return caller_.insist({caller_.any_node(random_), keyspace}, args);
  }

  void expect_ttl(const std::string& keyspace, const std::string& key, std::int64_t wanted_ms,
                  std::int64_t max_late_ms) {
    if (const auto ms = ask(keyspace, {"PTTL", key}).integer;
        ms < wanted_ms - kSlackMs || ms > wanted_ms + max_late_ms + kSlackMs) {
      cluster_.fail(
          Failure::kSafety, "absolute times follow the system clocks",
          fmt::format("the {} TTL in {} is {} ms instead of {}", key, keyspace, ms, wanted_ms));
    }
  }

  // After a short step back, a restart cannot distinguish an outage from a correction.
  bool has_near_offset_ = false;
};

}  // namespace

const LoadType kClockSteps = {.create = create_load<ClockSteps>};

}  // namespace kvorum::sim
