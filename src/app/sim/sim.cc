// kvorum sim: runs simulated clusters over many seeds, judges what their clients saw, and makes
// what fails small.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "app/common/files.h"
#include "app/common/kept_inputs.h"
#include "app/common/shell/shell_line.h"
#include "app/common/verbs.h"
#include "app/sim/sim_flags.h"
#include "app/sim/sim_report.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "lab/seeds/seed_run.h"
#include "text/progress_line.h"
#include "text/status_line.h"

namespace kvorum::app {
namespace {

constexpr int kNotConverged = 4;

struct SeedRange {
  std::uint64_t first = 1;
  std::uint64_t last = 1;
};

using Counts = std::map<std::string, std::uint64_t>;

int exit_code_of(lab::Finding finding) {
  switch (finding) {
    case lab::Finding::kOk:
    case lab::Finding::kNoHistory:
      return kOk;
    case lab::Finding::kUndecided:
      return kUndecided;
    case lab::Finding::kNotConverged:
      return kNotConverged;
    case lab::Finding::kUnsafe:
      return kFailed;
  }
  return kFailed;
}

std::optional<SeedRange> parse_seeds(const std::string& text) {
  const ByteView view = text;
  const auto dots = view.find("..");
  const auto first = parse_number<std::uint64_t>(view.substr(0, dots));
  const auto last =
      dots == ByteView::npos ? first : parse_number<std::uint64_t>(view.substr(dots + 2));
  constexpr std::uint64_t kMost = 1'000'000'000;  // seeds in a range
  if (!first || !last || *first > *last || *last - *first >= kMost || *last + 1 == 0) {
    return std::nullopt;
  }
  return SeedRange{*first, *last};
}

std::string count_text(const Counts& counts) {
  std::string text;
  for (const auto& [name, count] : counts) {
    text += fmt::format("  {:<20} {:>12}\n", name, count);
  }
  return text;
}

// How to see this run again.
std::string replay(const sim::Options& options, const SimFlags& flags) {
  if (flags.scenario.empty()) {
    return lab::replay_command(options, program_word());
  }
  auto command = program_word() + " sim --scenario " + shell_word(flags.scenario);
  for (const auto& setting : flags.settings) {
    command += " --set " + setting;
  }
  return command;
}

std::filesystem::path report_folder(const sim::Options& options, const SimFlags& flags) {
  const std::filesystem::path scenario(flags.scenario);
  return std::filesystem::path(flags.out) /
         (flags.scenario.empty() ? fmt::format("seed-{}", options.seed) : scenario.stem().string());
}

void report_run(const sim::Options& options, const lab::SeedRun& run, const SimFlags& flags) {
  FailureReport failure;
  failure.folder = report_folder(options, flags);
  failure.budget = flags.budget;
  failure.shrink = flags.shrink;
  report_failure(options, run, failure);
}

bool failed(const lab::SeedRun& run) {
  return run.finding == lab::Finding::kUnsafe || run.finding == lab::Finding::kNotConverged;
}

lab::SeedRun run_with_feedback(const sim::Options& options, const SimFlags& flags) {
  if (flags.trace) {
    return lab::run_seed(options, flags.budget,
                         [](const std::string& line) { fmt::print("{}\n", line); });
  }
  ProgressLine progress(fmt::format("simulating seed {}", options.seed));
  return lab::run_seed(options, flags.budget, {}, [&] {
    progress.set_text(fmt::format("checking the history of seed {}", options.seed));
  });
}

int run_one(const sim::Options& options, const SimFlags& flags) {
  fmt::print("seed {}: {}\n", options.seed, sim::to_string(options));
  const auto run = run_with_feedback(options, flags);
  fmt::print("{}", count_text(run.outcome.counts));
  fmt::print("simulated {} ms in {} events, trace {:016x}, {} operations judged\n",
             run.outcome.simulated_ms, run.outcome.events, run.outcome.trace_hash, run.operations);
  fmt::print("{}{}{}\n", lab::to_string(run.finding), run.why.empty() ? "" : ": ", run.why);
  if (failed(run)) {
    fmt::print("see it again: {}\n", replay(options, flags));
    report_run(options, run, flags);
  }
  return exit_code_of(run.finding);
}

// Many seeds over the cores.
class Sweep {
 public:
  Sweep(const SeedRange& range, const SimFlags& flags)
      : range_(range), flags_(flags), next_(range.first) {}

  int run();

 private:
  sim::Options options_of(std::uint64_t seed) const;
  void work();
  void tell(const sim::Options& options, const lab::SeedRun& run);
  void keep(const sim::Options& options, lab::SeedRun run);
  void show();
  int conclude();

  SeedRange range_;
  const SimFlags& flags_;
  std::atomic<std::uint64_t> next_;
  std::atomic<bool> stop_ = false;
  std::mutex mutex_;  // guards what follows
  StatusLine progress_;
  Counts counts_;
  std::map<lab::Finding, std::uint64_t> findings_;
  std::map<std::string, std::pair<sim::Options, lab::SeedRun>> kept_;  // by kind of failure
  std::uint64_t cheap_hold_ = 0;
  std::uint64_t done_ = 0;
  std::int64_t simulated_ms_ = 0;
};

sim::Options Sweep::options_of(std::uint64_t seed) const {
  auto options = sim::draw(seed);
  for (const auto& setting : flags_.settings) {
    (void)sim::set(options, setting);  // checked when the flags were read
  }
  return options;
}

void Sweep::work() {
  for (auto seed = next_++; seed <= range_.last && !stop_; seed = next_++) {
    const auto options = options_of(seed);
    auto run = lab::run_seed(options, flags_.budget);
    const std::lock_guard lock(mutex_);
    tell(options, run);
    if (failed(run)) {
      keep(options, std::move(run));
    }
  }
}

void Sweep::tell(const sim::Options& options, const lab::SeedRun& run) {
  ++done_;
  ++findings_[run.finding];
  cheap_hold_ += run.cheap_hold ? 1 : 0;
  simulated_ms_ += run.outcome.simulated_ms;
  for (const auto& [name, count] : run.outcome.counts) {
    counts_[name] += count;
  }
  if (exit_code_of(run.finding) != kOk) {
    progress_.clear();
    fmt::print("seed {}: {}: {}\n  see it again: {}\n", options.seed, lab::to_string(run.finding),
               run.why, replay(options, flags_));
    std::fflush(stdout);
    stop_ = stop_ || (flags_.first && failed(run));
  }
  show();
}

// Of each kind of failure, the lowest seed's run.
void Sweep::keep(const sim::Options& options, lab::SeedRun run) {
  const auto found = kept_.find(run.kind);
  if (found == kept_.end() || options.seed < found->second.first.seed) {
    const auto kind = run.kind;
    kept_.insert_or_assign(kind, std::pair(options, std::move(run)));
  }
}

void Sweep::show() {
  const auto all = range_.last - range_.first + 1;
  const auto count = [this](lab::Finding finding) {
    const auto found = findings_.find(finding);
    return found == findings_.end() ? 0 : found->second;
  };
  progress_.draw(fmt::format("{} {}/{} seeds, {} violations, {} not converged",
                             progress_bar(done_, all), done_, all, count(lab::Finding::kUnsafe),
                             count(lab::Finding::kNotConverged)));
}

int Sweep::run() {
  std::vector<std::thread> threads;
  for (unsigned i = 0; i < flags_.jobs; ++i) {
    threads.emplace_back([this] { work(); });
  }
  for (auto& thread : threads) {
    thread.join();
  }
  progress_.clear();
  for (const auto& [kind, kept] : kept_) {
    fmt::print("seed {} is the first with: {}\n", kept.first.seed, kind);
    report_run(kept.first, kept.second, flags_);
  }
  return conclude();
}

int Sweep::conclude() {
  fmt::print("{}", count_text(counts_));
  const auto undecided = findings_[lab::Finding::kUndecided];
  fmt::print("{} seeds, {} s simulated: {} violations, {} not converged, {} undecided{}\n", done_,
             simulated_ms_ / 1000, findings_[lab::Finding::kUnsafe],
             findings_[lab::Finding::kNotConverged], undecided,
             undecided > 0 ? fmt::format(" ({} of them durable and convergent)", cheap_hold_) : "");
  if (const auto count = findings_[lab::Finding::kNoHistory]; count > 0) {
    fmt::print("{} of them had no client result to check, so only their invariants were checked\n",
               count);
  }
  for (const auto finding :
       {lab::Finding::kUnsafe, lab::Finding::kNotConverged, lab::Finding::kUndecided}) {
    if (findings_[finding] > 0) {
      return exit_code_of(finding);
    }
  }
  return kOk;
}

Result<sim::Options> read_scenario(const std::string& path) {
  const auto text = read_file(path);
  if (!text) {
    return std::unexpected(text.error());
  }
  auto options = lab::from_json(*text);
  if (!options) {
    return fail(ErrorCode::kConfig, "{}: {}", path, options.error().detail);
  }
  return options;
}

// A load or a corner case replaces all options, so it must come before the other settings.
Result<void> order_settings(SimFlags& flags) {
  const auto others = std::stable_partition(
      flags.settings.begin(), flags.settings.end(), [](const std::string& setting) {
        return setting.starts_with("load=") || setting.starts_with("corner=");
      });
  if (others - flags.settings.begin() > (flags.scenario.empty() ? 1 : 0)) {
    return fail(ErrorCode::kConfig,
                "--set load=, --set corner= and --scenario each choose all options; give only one");
  }
  return {};
}

}  // namespace

int run_sim(SimFlags& flags) {
  if (flags.jobs == 0) {
    flags.jobs = std::max(1u, std::thread::hardware_concurrency());
  }
  const auto range = parse_seeds(flags.seeds);
  if (flags.scenario.empty() == flags.seeds.empty() || (!flags.seeds.empty() && !range)) {
    return complain(kBadInput, "sim takes --seed N, --seeds A..B or --scenario FILE");
  }
  auto options = flags.scenario.empty() ? Result<sim::Options>(sim::draw(range->first))
                                        : read_scenario(flags.scenario);
  if (!options) {
    return complain(kBadInput, options.error().detail);
  }
  if (const auto usable = order_settings(flags).and_then(
          [&] { return check_keeps_inputs(report_folder(*options, flags), {flags.scenario}); });
      !usable) {
    return complain(kBadInput, usable.error().detail);
  }
  for (const auto& setting : flags.settings) {
    if (const auto done = sim::set(*options, setting); !done) {
      return complain(kBadInput, done.error().detail);
    }
  }
  if (options->value_bytes + 64 > options->max_value_kb * 1024) {
    return complain(kBadInput, "value_bytes exceeds max_value_kb");
  }
  const bool many = range && range->first != range->last;
  if (many && flags.trace) {
    return complain(kBadInput, "--trace takes one seed, not a range");
  }
  return many ? Sweep(*range, flags).run() : run_one(*options, flags);
}

}  // namespace kvorum::app
