#include "app/run/run_compare.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "app/common/files.h"
#include "app/common/stage/process_stage.h"
#include "app/common/stage/run_folder.h"
#include "app/common/verbs.h"
#include "app/run/run_json.h"
#include "base/shown_text.h"
#include "client/client.h"
#include "health/decode.h"
#include "lab/analysis/expect.h"
#include "lab/applications/application.h"
#include "lab/comparison/comparison.h"
#include "lab/runner/client_sessions.h"
#include "lab/runner/play.h"
#include "lab/runner/sim_play.h"
#include "lab/scenario/form.h"
#include "lab/scenario/variant.h"
#include "text/status_line.h"

namespace kvorum::app {
namespace {

namespace fs = std::filesystem;

// Adds up what the nodes count. Each process counts from 0, so one that a fault ends is read first.
class Meter {
 public:
  explicit Meter(std::vector<client::Endpoint> endpoints) : endpoints_(std::move(endpoints)) {}

  void read(NodeId node) {
    constexpr ByteView kInfo[] = {"INFO"};
    client::Client client({.endpoints = {endpoints_[node.value() - 1]}});
    const auto reply = client.call(kInfo, client::Repeat::kHarmless);
    if (!reply) {
      error_ = reply.error();
      return;
    }
    const auto info = status::decode_info(reply->text);
    by_process_[info.process_id.value_or(0)] = {
        static_cast<std::int64_t>(info.peer_messages_sent.value_or(0)),
        static_cast<std::int64_t>(info.disk_syncs.value_or(0))};
  }

  // Of all nodes together, until now.
  Result<lab::Cost> total() {
    for (std::uint32_t id = 1; id <= endpoints_.size(); ++id) {
      read(NodeId(id));
    }
    if (error_) {
      return std::unexpected(*error_);
    }
    lab::Cost sum;
    for (const auto& [process, counted] : by_process_) {
      sum.messages += counted.messages;
      sum.syncs += counted.syncs;
    }
    return sum;
  }

 private:
  std::vector<client::Endpoint> endpoints_;
  std::map<std::uint64_t, lab::Cost> by_process_;
  std::optional<Error> error_;
};

// That every message between two nodes takes.
void put_delay(Duration delay, lab::Scenario& scenario) {
  scenario.delays.clear();
  for (std::uint32_t a = 1; a <= scenario.nodes; ++a) {
    for (std::uint32_t b = 1; b <= scenario.nodes; ++b) {
      if (a != b) {
        scenario.delays.push_back({NodeId(a), NodeId(b), {delay, delay}});
      }
    }
  }
}

// Names a conflict rule that comes from the scenario, unless it is the default.
std::string label_of(const lab::Variant& variant, const lab::Scenario& applied) {
  const auto rule = applied.conflict.value_or("lww");
  return variant.settings.conflict || rule == "lww"
             ? variant.name
             : fmt::format("{}+conflict={}", variant.name, rule);
}

// A level runs without session tokens, and again with them if they can make a difference.
void add_entries(const lab::Variant& variant, const lab::Scenario& applied, ComparisonPlan& plan) {
  const auto add_once = [&](const std::string& name, bool tokens) {
    if (std::ranges::count(plan.entries, name, &ComparisonPlan::Entry::name) > 0) {
      return false;
    }
    plan.entries.push_back({name, applied});
    plan.entries.back().scenario.session_tokens = tokens;
    return true;
  };
  const auto label = label_of(variant, applied);
  if (!add_once(label, false) && !variant.tokens && applied.conflict) {
    plan.skipped.push_back(fmt::format(
        "{} ran only once: a level without a conflict rule uses that of the scenario.", label));
  }
  if (variant.tokens || lab::relies_on_tokens(applied)) {
    add_once(label + lab::kTokensSuffix, true);
  }
}

bool is_kept(const std::string& model, const lab::LevelResult& result) {
  return std::ranges::count(result.violations, model, &lab::KeptViolation::model) > 0;
}

Result<void> keep_violation(const lab::RunRecord& record, const std::string& model,
                            const fs::path& parent, lab::LevelResult& result) {
  const auto name = fmt::format("{}-violates-{}", result.name(), model);
  result.violations.push_back({model, record.seed, name});
  return write_folder(parent / name, record);
}

Result<void> check_run(lab::RunRecord record, const CompareOptions& options,
                       lab::LevelResult& result) {
  lab::judge(lab::history_of(record), options.budget, record);
  auto violations = lab::add_run(record, options.budget, result);
  lab::expect_compared_invariant(record);
  const auto own = record.verdict;
  if (own.answer == check::Answer::kViolation) {
    violations.push_back(own);
  }
  for (auto& verdict : violations) {
    if (const auto model = check::to_string(verdict.model); !is_kept(model, result)) {
      record.verdict = std::move(verdict);
      if (auto kept = keep_violation(record, model, options.folder, result); !kept) {
        return kept;
      }
    }
  }
  if (!result.invariant || result.invariant->state() != lab::InvariantState::kBroken ||
      is_kept(lab::kInvariantName, result)) {
    return {};
  }
  record.verdict = own;
  return keep_violation(record, lab::kInvariantName, options.folder, result);
}

lab::PlayOptions run_options(const CompareOptions& options, std::uint32_t run,
                             const lab::LevelResult& result) {
  lab::PlayOptions play;
  play.seed = options.seed + run;
  play.watch = options.simulated;  // tracing would add to the latencies of real processes
  play.count_conflicts = result.keyspace.leaderless();
  return play;
}

Result<void> measure_simulated(const lab::Scenario& scenario, const CompareOptions& options,
                               lab::LevelResult& result) {
  for (std::uint32_t i = 0; i < options.repeat; ++i) {
    auto record = lab::play_simulated(scenario, run_options(options, i, result));
    if (!record) {
      return std::unexpected(std::move(record.error()));
    }
    if (auto checked = check_run(std::move(*record), options, result); !checked) {
      return checked;
    }
  }
  return {};
}

Result<void> measure_processes(const lab::Scenario& scenario, const CompareOptions& options,
                               lab::LevelResult& result) {
  const auto folder = options.folder / result.name();
  auto stage = ProcessStage::start(scenario, folder.string(), false);
  if (!stage) {
    return std::unexpected(std::move(stage.error()));
  }
  Meter meter((*stage)->endpoints());
  (*stage)->before_silence([&meter](NodeId node) { meter.read(node); });
  for (std::uint32_t i = 0; i < options.repeat; ++i) {
    if (i > 0) {
      if (auto cleared = (*stage)->clear(); !cleared) {
        return cleared;
      }
    }
    const auto before = meter.total();
    auto record = lab::play(scenario, **stage, run_options(options, i, result));
    if (!record) {
      return std::unexpected(std::move(record.error()));
    }
    const auto after = meter.total();
    if (!before || !after) {
      return std::unexpected(before ? after.error() : before.error());
    }
    record->cost = {after->messages - before->messages, after->syncs - before->syncs};
    if (auto checked = check_run(std::move(*record), options, result); !checked) {
      return checked;
    }
  }
  (*stage)->stop();
  std::error_code ignored;
  fs::remove_all(folder, ignored);
  return {};
}

Result<void> measure(const ComparisonPlan::Entry& entry, const CompareOptions& options,
                     lab::LevelResult& result) {
  return lab::form(entry.scenario).and_then([&](const lab::Formation& formation) {
    result.side.system = entry.name;
    result.level = entry.scenario.level;
    result.keyspace = formation.main;
    return options.simulated ? measure_simulated(entry.scenario, options, result)
                             : measure_processes(entry.scenario, options, result);
  });
}

// The session guarantees concern only reads.
bool guarantees_nothing_here(const lab::LevelResult& result) {
  const auto& tally = result.side.tally;
  return result.level.kind == LevelKind::kSession &&
         tally.reads + tally.refused + tally.unknown == 0;
}

std::string conditions_of(const lab::Scenario& scenario, const CompareOptions& options) {
  Duration most{};
  for (const auto& link : scenario.delays) {
    most = std::max(most, link.delay.most);
  }
  const auto ms = std::chrono::duration<double>(most).count() * 1e3;
  return fmt::format(
      "{}: {} nodes {}, {}, {} run{}; messages and syncs of all nodes, heartbeats included",
      printable(scenario.name), scenario.nodes,
      options.simulated ? "in simulated time" : "on one machine",
      most > Duration() ? fmt::format("messages between nodes take up to {:g} ms", ms)
                        : "no added link delay",
      options.repeat, options.repeat == 1 ? "" : "s");
}

}  // namespace

Result<ComparisonPlan> plan_comparison(const lab::Scenario& scenario, const std::string& list,
                                       Duration delay) {
  const bool is_all = list == "all";
  const auto variants = lab::parse_variants(is_all           ? lab::kAllVariants
                                            : list == "true" ? lab::kDefaultVariants
                                                             : std::string_view(list));
  if (!variants) {
    return std::unexpected(variants.error());
  }
  ComparisonPlan plan;
  const auto& expect = scenario.expect;
  if (!expect.final.empty() || !expect.conflicts.empty() || !expect.once.empty()) {
    plan.skipped.emplace_back("A comparison does not check `final`, `conflicts` or `once`.");
  }
  const auto* application = lab::application_of(scenario);
  for (const auto& variant : *variants) {
    auto applied = lab::apply_variant(scenario, variant);
    if (applied) {
      // Otherwise a level that holds only within one connection could be the weakest.
      applied->pool = scenario.pool.value_or(application != nullptr && !application->moves);
      if (delay > Duration()) {
        put_delay(delay, *applied);
      }
      add_entries(variant, *applied, plan);
    } else if (is_all && variant.level != Level()) {  // the default level must always be possible
      plan.skipped.push_back("Skipped " + applied.error().detail);
    } else {
      return std::unexpected(std::move(applied.error()));
    }
  }
  return plan;
}

int run_comparison(const ComparisonPlan& plan, const CompareOptions& options) {
  lab::Comparison comparison;
  comparison.scenario = plan.entries.front().scenario;
  comparison.conditions = conditions_of(comparison.scenario, options);
  comparison.skipped = plan.skipped;
  int exit_code = kOk;
  StatusLine progress;
  for (const auto& entry : plan.entries) {
    auto& result = comparison.results.emplace_back();
    progress.draw(fmt::format("running {} ({} of {})", entry.name, comparison.results.size(),
                              plan.entries.size()));
    const auto measured = measure(entry, options, result);
    progress.clear();
    if (!measured) {
      return complain(measured.error().code == ErrorCode::kConfig ? kBadInput : kFailed,
                      fmt::format("{}: {}", entry.name, measured.error().detail));
    }
    // A level that refuses the scenario's commands may leave nothing to check.
    if (result.result == lab::PlayResult::kNotMet ||
        (result.result == lab::PlayResult::kUndecided && result.refused_command.empty())) {
      if (!options.json) {
        fmt::print("{}: {}\n", entry.name, result.why);
      }
      const bool failed = exit_code == kFailed || result.result == lab::PlayResult::kNotMet;
      const bool is_moot = plan.entries.size() > 1 && guarantees_nothing_here(result);
      exit_code = failed ? kFailed : is_moot ? exit_code : kUndecided;
    }
  }
  const auto text = lab::comparison_text(comparison, options.folder.string());
  fmt::print("{}", options.json ? comparison_json(comparison, options.seed, options.simulated,
                                                  options.folder)
                                : lab::comparison_overview(comparison, options.folder.string()));
  for (const auto& [name, content] : {std::pair<const char*, std::string>{"comparison.txt", text},
                                      {"comparison.html", lab::comparison_page(comparison)}}) {
    if (const auto written = write_file(options.folder / name, content); !written) {
      return complain(kFailed, written.error().detail);
    }
  }
  if (!options.json) {
    fmt::print("tables and charts: {}\n", printable((options.folder / "comparison.html").string()));
  }
  return exit_code;
}

}  // namespace kvorum::app
