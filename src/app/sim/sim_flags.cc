#include "app/sim/sim_flags.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "app/common/help/help_text.h"
#include "app/common/unit_flags.h"
#include "app/common/verbs.h"
#include "sim/corner_table.h"
#include "sim/engine/option_table.h"

namespace kvorum::app {
namespace {

std::string simulator_options_help() {
  std::string text = "Options of a run, for --set. A mean time of 0 turns its event off:\n";
  for (const auto& option : sim::option_table()) {
    text += help_entry(option.name,
                       fmt::format("{} ({} to {})", option.description, option.min, option.max));
  }
  text += "\n--set load=NAME generates the other options anew, for one of these runs:\n";
#define KVORUM_SIM_RUN(name, description) text += help_entry(#name, description);
#include "sim/registry.def"
  return text + fmt::format("\n--set corner=NAME replaces them with one of these corner cases: {}",
                            fmt::join(sim::corner_names(), ", "));
}

}  // namespace

void add_sim_verb(CLI::App& app, int& exit_code) {
  auto* verb = app.add_subcommand("sim", "Run deterministic simulations of clusters under faults");
  auto flags = std::make_shared<SimFlags>();
  verb->add_option("--seed,--seeds", flags->seeds, "A seed N, or a range of seeds A..B");
  verb->add_option("--scenario", flags->scenario, "A run that --shrink or a failure has saved");
  verb->add_option("--set", flags->settings,
                   "Override an option that the seed generates. May be repeated");
  verb->add_option("--out", flags->out,
                   "Directory for the trace, history and report of a failing run")
      ->capture_default_str();
  add_duration_flag(
      verb, "--budget", kTimeLimitRules, [flags](Duration budget) { flags->budget = budget; },
      "Time limit for checking a run")
      ->default_str(format_duration(flags->budget));
  verb->add_option("--jobs", flags->jobs, "Seeds that run at once (default: one per core)")
      ->check(CLI::Range(1, 1024));
  verb->add_flag("--trace", flags->trace, "Print every event of a single run");
  verb->add_flag("--shrink", flags->shrink, "Minimize a failing run, and save it");
  verb->add_flag("--first", flags->first, "Stop at the first failing seed of a range");
  verb->footer(simulator_options_help);
  verb->callback([flags, &exit_code] { exit_code = run_sim(*flags); });
}

}  // namespace kvorum::app
