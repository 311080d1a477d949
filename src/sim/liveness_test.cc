#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>

#include "base/words.h"
#include "sim/expected_failures.h"
#include "sim/sim.h"

namespace kvorum::sim::liveness_test {
namespace {

TEST(Explore, Seeds) {
  const auto from = std::strtoull(std::getenv("FROM"), nullptr, 10);
  const auto to = std::strtoull(std::getenv("TO"), nullptr, 10);
  const std::string settings = std::getenv("SET") ? std::getenv("SET") : "";
  const std::string grep = std::getenv("GREP") ? std::getenv("GREP") : "";
  for (auto seed = from; seed <= to; ++seed) {
    auto options = draw_liveness_run(seed);
    for (const auto word : split_words(settings)) {
      ASSERT_TRUE(set(options, word));
    }
    const auto began = std::clock();
    const auto outcome = grep.empty() ? run(options) : run(options, [&](const std::string& line) {
      if (line.find(grep) != std::string::npos) fmt::print("{}\n", line);
    });
    fmt::print(
        "SEED {} n={} fw={} z={} d={} tr={} crash={} cut={} sim={} events={} cpu={}ms: {}\n   ",
        seed, options.nodes, options.forwarding, options.zones, options.distance_ms,
        options.transfer, options.crash_ms, options.cut_ms, outcome.simulated_ms, outcome.events,
        (std::clock() - began) / 1000, outcome.why);
    for (const auto& [name, count] : outcome.counts) {
      if (name.starts_with("expected") || name == "elections" || name == "snapshots" ||
          name.ends_with(" node") || name.ends_with(" disk") || name.ends_with(" link") ||
          (name.starts_with("timed") && from == to))
        fmt::print(" [{} {}]", name, count);
    }
    fmt::print("\n");
    std::fflush(stdout);
  }
}

}  // namespace
}  // namespace kvorum::sim::liveness_test
