// kvorum run: plays a scenario on a cluster of its own, judges what its clients saw, and leaves a
// folder.
#include <fmt/format.h>

#include <filesystem>
#include <random>
#include <string>
#include <utility>

#include "app/common/files.h"
#include "app/common/memory_guard.h"
#include "app/common/verbs.h"
#include "app/run/run_play.h"
#include "app/run/target_stage.h"
#include "base/shown_text.h"
#include "client/endpoint.h"
#include "lab/comparison/side_by_side.h"
#include "lab/scenario/variant.h"

namespace kvorum::app {
namespace {

namespace fs = std::filesystem;

Result<void> read_links(const RunFlags& flags, lab::Scenario& scenario) {
  const auto text = read_file(flags.links);
  if (!text) {
    return std::unexpected(text.error());
  }
  auto read = lab::read_delay_file(*text, flags.unit, scenario);
  if (!read) {
    return fail(read.error().code, "{}: {}", flags.links, read.error().detail);
  }
  return {};
}

Result<lab::Scenario> load(const RunFlags& flags) {
  const MemoryGuard guard(flags.scenario);
  const auto text = read_file(flags.scenario, kMaxScenarioBytes);
  if (!text) {
    return std::unexpected(text.error());
  }
  auto scenario = lab::parse_scenario(*text, fs::path(flags.scenario).stem().string());
  if (!scenario) {
    return fail(scenario.error().code, "{}: {}", flags.scenario, scenario.error().detail);
  }
  if (!flags.links.empty()) {
    if (auto read = read_links(flags, *scenario); !read) {
      return std::unexpected(std::move(read.error()));
    }
  }
  if (!flags.level.empty()) {
    scenario = lab::parse_variant(flags.level).and_then([&](const lab::Variant& variant) {
      return lab::apply_variant(*scenario, variant);
    });
    if (!scenario) {
      return fail(scenario.error().code, "--level: {}", scenario.error().detail);
    }
  }
  scenario->local_write = flags.mode == "local-write";
  scenario->repeat = flags.repeat.value_or(scenario->repeat);
  scenario->has_repeat = scenario->has_repeat || flags.repeat.has_value();
  return scenario;
}

// On a target, and then perhaps on a cluster of our own with the same seeds.
int run_on_target(const RunFlags& flags, lab::Scenario scenario, const fs::path& folder) {
  const auto endpoints = parse_target(*flags.target);
  if (!endpoints) {
    return complain(kBadInput, endpoints.error().detail);
  }
  scenario.until_quiet = true;  // what was acknowledged and is lost shows in the end
  scenario.seed = scenario.seed ? scenario.seed : std::random_device()();
  Runner theirs(flags, scenario, folder);
  const int code = theirs.run_on_target({*endpoints, flags.wait, flags.replica_reads});
  if (!flags.beside || !theirs.concluded()) {
    return code;
  }
  fmt::print("{}", flags.json ? "" : "\n");
  Runner ours(flags, scenario, folder / "kvorum");
  if (const int own = ours.run_here(); !ours.concluded()) {
    return own;
  }
  const auto table = lab::side_by_side({theirs.side(), ours.side()});
  if (const auto written = write_file(folder / "beside.txt", table); !written) {
    return complain(kFailed, written.error().detail);
  }
  fmt::print("{}", flags.json ? "" : "\n" + table);
  return code;
}

// A scenario comes from anywhere: its name leads to no other folder than its own.
Result<fs::path> folder_of(const RunFlags& flags, const std::string& name) {
  if (!flags.out.empty()) {
    return flags.out;
  }
  const auto inside = fs::path("./" + name).lexically_normal();
  if (name.find('\0') != std::string::npos || *inside.begin() == ".." || *inside.begin() == ".") {
    return fail(ErrorCode::kConfig,
                "the scenario's name, {}, is not a valid directory name: choose one with --out",
                quote(name));
  }
  return "kvorum-run" / inside;
}

int run_scenario(const RunFlags& flags, lab::Scenario scenario) {
  const auto folder = folder_of(flags, scenario.name);
  if (!folder) {
    return complain(kBadInput, folder.error().detail);
  }
  if (flags.target) {
    return run_on_target(flags, std::move(scenario), *folder);
  }
  Runner runner(flags, std::move(scenario), *folder);
  const bool compares = !flags.compare.empty() && flags.compare != "false";
  return compares ? runner.compare_levels() : runner.run_here();
}

}  // namespace

int run_scenario_file(const RunFlags& flags) {
  const auto feed = parse_endpoint(flags.feed, kFeedPort, "--feed");
  if (!flags.feed.empty() && !feed) {
    return complain(kBadInput, feed.error().detail);
  }
  auto scenario = load(flags);
  return scenario ? run_scenario(flags, std::move(*scenario))
                  : complain(kBadInput, scenario.error().detail);
}

}  // namespace kvorum::app
