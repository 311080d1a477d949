// All wall clocks step together, as after a correction by NTP. Absolute times must then follow
// them, and relative TTLs must not, also across a restart of all nodes.
#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class ClockSteps final : public Load {
 public:
  explicit ClockSteps(World& world) : Load(world, "clock steps") {}

  void prepare() override {
    if (options_.clock_steps == 0) {
      return;
    }
    caller_.insist({caller_.any_node(random_)}, create_command(kNotesKeyspace));
    for (std::int64_t i = 0; i < options_.clock_steps; ++i) {
      step();
    }
  }

 private:
  static constexpr std::array kKeyspaces = {"main", kNotesKeyspace};
  static constexpr std::int64_t kTtlMs = 60'000;
  static constexpr std::int64_t kSlackMs = 1'200;

  void step() {
    const auto began = cluster_.now();
    for (const auto* const keyspace : kKeyspaces) {
      ask(keyspace, {"SET", "relative", "v", "PX", fmt::to_string(kTtlMs)});
    }
    constexpr std::array<std::int64_t, 4> kStepsMs = {5'000, -5'000, 3'600'000, -3'600'000};
    const auto step_ms = kStepsMs.at(random_.below(kStepsMs.size()));
    for (const auto& [id, server] : cluster_.servers()) {
      server->clock().jump(step_ms);
    }
    caller_.run_for(5s);
    if (random_.chance(1, 2)) {
      restart_all();
    }
    for (const auto* const keyspace : kKeyspaces) {
      expect_ttl(keyspace, "relative", kTtlMs - (cluster_.now() - began) / 1ms);
      const auto wall = cluster_.servers().begin()->second->clock().now(cluster_.now()).wall;
      ask(keyspace, {"SET", "absolute", "v", "PXAT", fmt::to_string(wall.value() + kTtlMs)});
      expect_ttl(keyspace, "absolute", kTtlMs);
    }
    ++counts_["clock steps checked"];
  }

  void restart_all() {
    for (const auto& [id, server] : cluster_.servers()) {
      cluster_.kill(id);
    }
    caller_.run_for(2s);
    for (const auto& [id, server] : cluster_.servers()) {
      cluster_.start(id);
    }
    caller_.run_for(3s);
  }

  wire::Reply ask(const std::string& keyspace, Caller::Args args) {
    if (keyspace == kNotesKeyspace) {
      args.insert(args.begin(), {"KV.AT", "all"});
    }
    return caller_.insist({caller_.any_node(random_), keyspace}, args);
  }

  void expect_ttl(const std::string& keyspace, const std::string& key, std::int64_t wanted_ms) {
    if (const auto ms = ask(keyspace, {"PTTL", key}).integer; std::abs(ms - wanted_ms) > kSlackMs) {
      cluster_.fail(
          Failure::kSafety, "absolute times follow the system clocks",
          fmt::format("the {} TTL in {} is {} ms instead of {}", key, keyspace, ms, wanted_ms));
    }
  }
};

}  // namespace

const LoadType kClockSteps = {.create = create_load<ClockSteps>};

}  // namespace kvorum::sim
