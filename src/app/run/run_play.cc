#include "app/run/run_play.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <random>
#include <utility>

#include "app/common/files.h"
#include "app/common/host/udp_feed.h"
#include "app/common/kept_inputs.h"
#include "app/common/verbs.h"
#include "app/run/order_log.h"
#include "app/run/run_compare.h"
#include "app/run/run_json.h"
#include "base/shown_text.h"
#include "client/endpoint.h"
#include "lab/report/run_logs.h"
#include "lab/runner/client_sessions.h"
#include "lab/runner/play.h"
#include "lab/runner/sim_play.h"
#include "text/counts.h"
#include "text/status_line.h"

namespace kvorum::app {
namespace {

namespace fs = std::filesystem;

// A weak level often keeps an invariant for one seed by luck, and simulated runs are cheap.
constexpr std::uint32_t kSimulatedRepeats = 10;

int exit_code_of(lab::PlayResult result) {
  switch (result) {
    case lab::PlayResult::kMet:
      return kOk;
    case lab::PlayResult::kNotMet:
      return kFailed;
    case lab::PlayResult::kUndecided:
      return kUndecided;
  }
  return kFailed;
}

int complain_of(const Error& error) {
  return complain(error.code == ErrorCode::kConfig ? kBadInput : kFailed, error.detail);
}

}  // namespace

Runner::Runner(const RunFlags& flags, lab::Scenario scenario, fs::path folder)
    : flags_(flags),
      scenario_(std::move(scenario)),
      folder_(std::move(folder)),
      seed_(flags.seed       ? *flags.seed
            : scenario_.seed ? *scenario_.seed
                             : std::random_device()()),
      sums_up_(!flags.quiet && !flags.json && ::isatty(STDOUT_FILENO) == 1) {}

void Runner::introduce(const std::string& where) const {
  if (flags_.json) {
    return;
  }
  fmt::print("{}: {}, {}\n", printable(scenario_.name), counted(scenario_.nodes, "node"), where);
  if (!scenario_.teaches.empty()) {
    fmt::print("{}\n", printable(scenario_.teaches, "\n"));
  }
  std::fflush(stdout);
}

Result<lab::RunRecord> Runner::play_once(lab::Stage* stage, std::uint64_t seed) {
  lab::PlayOptions options;
  options.seed = seed;
  options.watch = true;
  if (!flags_.quiet && !flags_.json && scenario_.repeat == 1) {
    const bool all = !sums_up_ || flags_.verbose;
    options.tell = [all](const lab::Event& event) {
      if (all || event.kind == lab::EventKind::kFault) {
        fmt::print("{}\n", lab::line(event));
        std::fflush(stdout);
      }
    };
  }
  auto record = stage != nullptr ? lab::play(scenario_, *stage, options)
                                 : lab::play_simulated(scenario_, options);
  if (record) {
    lab::judge(lab::history_of(*record), flags_.budget, *record);
  }
  return record;
}

void Runner::take(lab::RunRecord record) {
  const auto& once = scenario_.expect.once;
  seen_.resize(once.size());
  for (std::size_t i = 0; i < once.size(); ++i) {
    seen_[i] = seen_[i] || lab::was_seen(record, once[i]);
  }
  if (const auto invariant = lab::check_invariant(record)) {
    invariant_.add(*invariant);
  }
  const auto result = lab::result_of(record);
  met_ += result == lab::PlayResult::kMet ? 1 : 0;
  // The kept run has the result of all runs together.
  if (result_ == lab::PlayResult::kMet ||
      (result_ == lab::PlayResult::kUndecided && result == lab::PlayResult::kNotMet)) {
    kept_ = std::move(record);
    result_ = result;
  }
}

Result<void> Runner::play_all(lab::Stage* stage) {
  StatusLine progress;
  for (std::uint32_t i = 0; i < scenario_.repeat; ++i) {
    if (i > 0 && stage != nullptr) {
      if (auto cleared = stage->clear(); !cleared) {
        return fail(ErrorCode::kGeneric, "could not clear the data of the previous run: {}",
                    cleared.error().detail);
      }
    }
    auto record = play_once(stage, seed_ + i);
    if (!record) {
      return std::unexpected(std::move(record.error()));
    }
    if (flags_.beside || flags_.json) {
      lab::add_play(*record, flags_.budget, side_);
    } else if (sums_up_) {
      lab::add_play(*record, flags_.budget, side_.tally);
    }
    take(std::move(*record));
    if (scenario_.repeat > 1 && progress.is_terminal()) {
      const auto text =
          fmt::format("{} of {} runs done, {} as expected", i + 1, scenario_.repeat, met_);
      i + 1 < scenario_.repeat ? progress.draw(text) : progress.print(text);
    }
  }
  return {};
}

// In which order each node applied writes. What was stopped there is no more.
Result<void> Runner::leave_orders(const ProcessStage& stage) {
  std::vector<std::string> paths;
  for (std::uint32_t id = 1; id <= scenario_.nodes; ++id) {
    paths.push_back(stage.dir().data_path(NodeId(id)));
  }
  const auto orders = read_orders(paths);
  for (std::size_t i = 0; i < paths.size(); ++i) {
    std::error_code ignored;
    fs::remove_all(paths[i], ignored);
    if (orders && !(*orders)[i].empty()) {
      const auto name = fmt::format("order_{}.txt", i + 1);
      if (auto written = write_file(folder_ / name, (*orders)[i]); !written) {
        return written;
      }
    }
  }
  return orders ? Result<void>() : std::unexpected(orders.error());
}

// `once` is about all repetitions, so no single record has it.
std::vector<lab::Expected> Runner::all_expected() const {
  auto expected = kept_->expected;
  for (std::size_t i = 0; i < seen_.size(); ++i) {
    expected.push_back({"once: " + lab::describe(scenario_.expect.once[i]), seen_[i], false, ""});
  }
  return expected;
}

Result<void> Runner::write_results() {
  auto own = std::exchange(kept_->expected, all_expected());
  auto written = write_folder(folder_, *kept_);
  kept_->expected = std::move(own);
  return written;
}

void Runner::print_verdict() const {
  const bool is_expected = result_ == lab::PlayResult::kMet && !kept_->expected.empty();
  fmt::print("{}", verdict_text(folder_, *kept_, !flags_.quiet || !is_expected));
  const auto& once = scenario_.expect.once;
  for (std::size_t i = 0; i < once.size(); ++i) {
    fmt::print("{} once: {}\n", seen_[i] ? "yes " : "NO  ", lab::describe(once[i]));
  }
  if (scenario_.repeat > 1) {
    fmt::print("{} of {} runs as expected\n", met_, scenario_.repeat);
    if (!invariant_.findings.empty()) {
      fmt::print("in all runs: {}\n", invariant_.describe());
    }
  }
  if (sums_up_) {
    fmt::print("\n{}\n", lab::tally_text(side_.tally));
  }
}

int Runner::conclude() {
  concluded_ = true;
  if (std::find(seen_.begin(), seen_.end(), false) != seen_.end()) {
    result_ = lab::PlayResult::kNotMet;
  }
  if (flags_.json) {
    fmt::print("{}", run_json({*kept_, all_expected(), side_, invariant_, result_}, folder_));
  } else {
    print_verdict();
  }
  if (!flags_.feed.empty()) {
    const auto to = parse_endpoint(flags_.feed, kFeedPort, "--feed");
    if (const auto sent = send_lines(*to, lab::visualizer_lines(*kept_)); !sent) {
      return complain(kFailed, sent.error().detail);
    }
  }
  if (!flags_.json) {
    fmt::print("seed {}; log, history, verdict and report.html: {}\n", kept_->seed,
               printable(folder_.string()));
  }
  return exit_code_of(result_);
}

Result<void> Runner::prepare_folder(const char* result_file) {
  const auto keeps_inputs = [this] {
    return check_keeps_inputs(folder_, {flags_.scenario, flags_.links});
  };
  if (auto taken = mine_.take(folder_).and_then(keeps_inputs); !taken) {
    return taken;
  }
  mine_.clear();
  // First of all, so that the folder is a run's even if it does not come to an end.
  if (auto written = write_file(folder_ / result_file, "the run did not finish\n"); !written) {
    return fail(ErrorCode::kConfig, "{}", written.error().detail);
  }
  if (!flags_.sim) {
    hold_signals();  // there are processes to stop
  }
  return {};
}

int Runner::compare_levels() {
  const auto plan = plan_comparison(scenario_, flags_.compare, flags_.delay);
  if (!plan) {
    return complain(kBadInput, "--compare: " + plan.error().detail);
  }
  if (const auto prepared = prepare_folder("comparison.txt"); !prepared) {
    return complain_of(prepared.error());
  }
  introduce(to_string(scenario_.level));
  const auto repeat = flags_.sim && !scenario_.has_repeat ? kSimulatedRepeats : scenario_.repeat;
  return run_comparison(*plan, {folder_, seed_, repeat, flags_.budget, flags_.sim, flags_.json});
}

int Runner::run_here() {
  if (const auto prepared = prepare_folder("verdict.txt"); !prepared) {
    return complain_of(prepared.error());
  }
  introduce(lab::describe_level(scenario_));
  side_.system = "kvorum, " + to_string(scenario_.level);
  std::unique_ptr<ProcessStage> stage;
  if (!flags_.sim) {
    auto started = ProcessStage::start(scenario_, (folder_ / "cluster").string(), true);
    if (!started) {
      return complain_of(started.error());
    }
    stage = std::move(*started);
  }
  if (const auto played = play_all(stage.get()); !played) {
    return complain_of(played.error());
  }
  if (stage) {
    stage->stop();
  }
  if (const auto left = write_results(); !left) {
    return complain_of(left.error());
  }
  if (stage) {
    if (const auto left = leave_orders(*stage); !left) {
      return complain_of(left.error());
    }
  }
  return conclude();
}

int Runner::run_on_target(const Target& target) {
  if (const auto taken = mine_.take(folder_); !taken) {
    return complain_of(taken.error());
  }
  hold_signals();
  const auto stage = TargetStage::open(scenario_, target);
  if (!stage) {
    return complain_of(stage.error());
  }
  mine_.clear();
  side_.system = fmt::format("{}{}{}", (*stage)->system(),
                             target.wait > 0 ? fmt::format(", WAIT {}", target.wait) : "",
                             target.replica_reads ? ", replica reads" : "");
  introduce(*flags_.target + ", which has no consistency levels");
  if (const auto played = play_all(stage->get()); !played) {
    return complain_of(played.error());
  }
  if (const auto written = write_results(); !written) {
    return complain_of(written.error());
  }
  return conclude();
}

}  // namespace kvorum::app
