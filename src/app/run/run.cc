// kvorum run: plays a scenario on a cluster of its own, judges what its clients saw, and leaves a
// folder.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <random>
#include <string>
#include <utility>

#include "app/endpoint.h"
#include "app/files.h"
#include "app/run/run_play.h"
#include "app/run/target_stage.h"
#include "app/unit_flags.h"
#include "app/verbs.h"
#include "base/shown_text.h"
#include "lab/comparison/side_by_side.h"
#include "lab/scenario/variant.h"

namespace kvorum::app {
namespace {

namespace fs = std::filesystem;

Result<void> read_links(const RunFlags& flags, lab::Scenario& scenario) {
  const auto text = read_file(flags.links);
  if (!text) {
    return tl::unexpected(text.error());
  }
  auto read = lab::read_delay_file(*text, flags.unit, scenario);
  if (!read) {
    return fail(read.error().code, "{}: {}", flags.links, read.error().detail);
  }
  return {};
}

Result<lab::Scenario> load(const RunFlags& flags) {
  const auto text = read_file(flags.scenario);
  if (!text) {
    return tl::unexpected(text.error());
  }
  auto scenario = lab::parse_scenario(*text, fs::path(flags.scenario).stem().string());
  if (!scenario) {
    return fail(scenario.error().code, "{}: {}", flags.scenario, scenario.error().detail);
  }
  if (!flags.links.empty()) {
    if (auto read = read_links(flags, *scenario); !read) {
      return tl::unexpected(std::move(read.error()));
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

void add_run_output_flags(CLI::App* run, RunFlags& flags) {
  run->add_option("--feed", flags.feed,
                  "Send the servers' logs to HOST:PORT as UDP datagrams, for a visualizer "
                  "(docs/reference/older-systems.md)");
  auto* quiet = run->add_flag("--quiet", flags.quiet, "Print only the verdict");
  auto* verbose =
      run->add_flag("--verbose", flags.verbose, "Print each request and reply, also on a terminal")
          ->excludes(quiet);
  run->add_flag("--json", flags.json,
                "Print only the result, as one JSON object; two with --beside")
      ->excludes(verbose);
}

// `--compare SCENARIO` is valid, so the parser cannot take the next argument as the flag's value.
// If there are two positional arguments, the one that follows --compare lists the levels.
void take_compared_levels(const CLI::App& run, RunFlags& flags) {
  const auto* const second = run.get_option("levels");
  if (second->count() == 0) {
    return;
  }
  auto levels = second->results().front();
  const auto& order = run.parse_order();
  const auto compare = std::ranges::find(order, run.get_option("--compare"));
  if (flags.compare != "true" || order.end() - compare < 2 || !compare[1]->get_positional()) {
    throw CLI::ValidationError(fmt::format("unexpected argument '{}'", levels));
  }
  if (compare[1] != second) {
    std::swap(levels, flags.scenario);
  }
  flags.compare = std::move(levels);
}

}  // namespace

void add_run_verb(CLI::App& app, int& exit_code) {
  auto* run = app.add_subcommand(
      "run", "Run a fault-injection scenario on a temporary cluster, and check its history");
  const auto flags = std::make_shared<RunFlags>();
  run->add_option("scenario", flags->scenario, "The file (docs/reference/scenario-files.md)")
      ->required();
  run->add_option("levels")->group("");
  run->add_option("--out", flags->out, "Output directory (default kvorum-run/NAME)");
  auto* level = run->add_option("--level", flags->level,
                                "Use this consistency level, and expect what it guarantees");
  run->add_option("--seed", flags->seed, "Seed for random requests, sleeps and delays");
  run->add_option("--repeat", flags->repeat,
                  "Number of runs, each with the next seed (default 1, or 10 with --compare --sim)")
      ->check(CLI::Range(1u, 1'000'000u));
  run->add_option(
      "--links", flags->links,
      "A delay file: a list of servers, or a matrix of delays (docs/reference/older-systems.md)");
  add_delay_unit(run, flags->unit);
  add_duration_flag(
      run, "--budget", kTimeLimitRules, [flags](Duration budget) { flags->budget = budget; },
      "Time limit for each check")
      ->default_str(format_duration(flags->budget));
  auto* target = run->add_option("--target", flags->target,
                                 "Use a running Redis or Valkey instead: "
                                 "redis://host:port,host:port,..., the primary first")
                     ->excludes(level);
  run->add_option("--wait", flags->wait, "Replicas that must acknowledge each write (WAIT)")
      ->needs(target);
  run->add_flag("--replica-reads", flags->replica_reads, "Clients read at their own node")
      ->needs(target);
  run->add_flag("--beside", flags->beside, "Also run on a kvorum cluster, and compare the results")
      ->needs(target);
  run->add_option("--mode", flags->mode,
                  "Ordered keyspaces: forward each write to the leader, or transfer leadership to "
                  "the writer's node")
      ->check(CLI::IsMember({"remote-write", "local-write"}))
      ->capture_default_str()
      ->excludes(target);
  add_run_output_flags(run, *flags);
  run->add_flag("--sim", flags->sim,
                "Use the deterministic simulator: the same seed repeats the same run")
      ->excludes(target);
  auto* compare =
      run->add_flag("--compare", flags->compare,
                    "Compare the anomalies and costs of levels: those that follow, as "
                    "LEVEL,LEVEL,... or `all`, or else eventual, sequential and linearizable")
          ->excludes(target)
          ->excludes(level);
  add_duration_flag(
      run, "--delay", {.bare_unit = 1ms, .max = 60s},
      [flags](Duration delay) { flags->delay = delay; },
      "Delay of each message between nodes; without a unit, in milliseconds")
      ->needs(compare);
  run->callback([flags, run, &exit_code] {
    take_compared_levels(*run, *flags);
    const auto feed = parse_endpoint(flags->feed, kFeedPort, "--feed");
    if (!flags->feed.empty() && !feed) {
      exit_code = complain(kBadInput, feed.error().detail);
      return;
    }
    auto scenario = load(*flags);
    exit_code = scenario ? run_scenario(*flags, std::move(*scenario))
                         : complain(kBadInput, scenario.error().detail);
  });
}

}  // namespace kvorum::app
