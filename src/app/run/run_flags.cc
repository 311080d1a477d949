#include "app/run/run_flags.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <utility>

#include "app/common/unit_flags.h"
#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

void add_run_output_flags(CLI::App* run, RunFlags& flags) {
  run->add_option("--feed", flags.feed,
                  "Send the servers' logs to HOST:PORT as UDP datagrams, for a visualizer "
                  "(docs/getting-started/course-systems.md)");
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
  run->add_option("--links", flags->links,
                  "A delay file: a list of servers, or a matrix of delays "
                  "(docs/getting-started/course-systems.md)");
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
                    "LEVEL,LEVEL,..., a range such as w=1..3,r=1..3, or `all`, or else eventual, "
                    "sequential and linearizable")
          ->excludes(target)
          ->excludes(level);
  add_duration_flag(
      run, "--delay", {.bare_unit = 1ms, .max = 60s},
      [flags](Duration delay) { flags->delay = delay; },
      "Delay of each message between nodes; without a unit, in milliseconds")
      ->needs(compare);
  run->callback([flags, run, &exit_code] {
    take_compared_levels(*run, *flags);
    exit_code = run_scenario_file(*flags);
  });
}

}  // namespace kvorum::app
