#include "lab/seeds/seed_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/check.h"
#include "check/judge.h"
#include "lab/analysis/expect.h"
#include "lab/seeds/seed_audit.h"
#include "sim/engine/option_table.h"

namespace kvorum::lab {

const char* to_string(Finding finding) {
  switch (finding) {
    case Finding::kOk:
      return "ok";
    case Finding::kNoHistory:
      return "no history";
    case Finding::kUndecided:
      return "undecided";
    case Finding::kNotConverged:
      return "not converged";
    case Finding::kUnsafe:
      return "violation";
  }
  return "?";
}

std::string replay_command(const sim::Options& options, const std::string& program) {
  const auto drawn = sim::draw(options.seed);
  auto command = fmt::format("{} sim --seed {}", program, options.seed);
  for (const auto& option : sim::option_table()) {
    if (options.*(option.field) != drawn.*(option.field)) {
      command += fmt::format(" --set {}={}", option.name, options.*(option.field));
    }
  }
  return command;
}

namespace {

// "level prefix" of "level prefix: client 1 get ...".
std::string kind_of(const check::Verdict& verdict) {
  return verdict.sentence.substr(0, verdict.sentence.find(": "));
}

// Something is judged even where judging the levels takes too long.
void judge_cheaply(SeedRun& run, std::chrono::nanoseconds budget) {
  run.cheap_hold = true;
  for (const auto model : {check::ModelKind::kDurability, check::ModelKind::kConvergence}) {
    auto verdict = check::judge(run.history, {model, 0}, check::Budget(budget, kJudgeBytes));
    if (verdict.answer == check::Answer::kViolation) {
      run.finding = Finding::kUnsafe;
      run.kind = check::to_string(verdict.model);
      run.why = run.kind + ": " + verdict.sentence;
      run.verdict = std::move(verdict);
      return;
    }
    const bool holds = verdict.answer == check::Answer::kOk;
    run.cheap_hold = run.cheap_hold && holds;
    run.why += fmt::format("; {} {}", check::to_string(verdict.model),
                           holds ? "holds" : "is undecided, too");
  }
}

void judge(SeedRun& run, std::chrono::nanoseconds budget) {
  if (run.history.operations.empty()) {
    return;
  }
  run.verdict =
      check::judge(run.history, {check::ModelKind::kLevels, 0}, check::Budget(budget, kJudgeBytes));
  if (run.verdict.answer == check::Answer::kViolation) {
    run.finding = Finding::kUnsafe;
    run.kind = kind_of(run.verdict);
    run.why = run.verdict.sentence;
  } else if (run.verdict.answer == check::Answer::kUnknown) {
    run.finding = Finding::kUndecided;
    run.why = run.verdict.reason + ": " + run.verdict.detail;
    judge_cheaply(run, budget);
  }
}

// Clients at `session` and at `causal` have keys of their own. Judged with all others, which
// promise as much or more, they would take most of the time.
void judge_sessions(SeedRun& run, check::History sessions, std::chrono::nanoseconds budget) {
  SeedRun apart;
  apart.history = std::move(sessions);
  judge(apart, budget);
  if (apart.finding == Finding::kUnsafe ||
      (apart.finding != Finding::kOk && run.finding == Finding::kOk)) {
    apart.outcome = std::move(run.outcome);
    apart.operations = run.operations;
    run = std::move(apart);
  }
}

void judge_queues(SeedRun& run) {
  check::History history;
  for (const auto& record : std::exchange(run.outcome.queue_history, {})) {
    history.add(record);
  }
  auto verdict = check::judge_queue(history);
  CHECK(verdict.answer != check::Answer::kUnknown, "{}", verdict.detail);
  if (verdict.answer == check::Answer::kViolation) {
    run.finding = Finding::kUnsafe;
    run.kind = kind_of(verdict);
    run.why = verdict.sentence;
    run.history = std::move(history);
    run.verdict = std::move(verdict);
  }
}

}  // namespace

SeedRun run_seed(const sim::Options& options, std::chrono::nanoseconds budget,
                 const std::function<void(const std::string& line)>& trace,
                 const std::function<void()>& on_checking) {
  const CheckContext context("see it again: " + replay_command(options));
  SeedRun run;
  run.outcome = sim::run(options, trace);
  run.operations = run.outcome.history.size() + run.outcome.queue_history.size();
  if (on_checking) {
    on_checking();
  }
  std::map<std::string, check::History> apart = {{"session", {}}, {"causal", {}}};
  for (const auto& record : std::exchange(run.outcome.history, {})) {
    const auto own = apart.find(record.level);
    (own == apart.end() ? run.history : own->second).add(record);
  }
  const bool has_history =
      run.outcome.counts.contains("cluster requests served") ||
      !check::observes_nothing(run.history) ||
      std::ranges::any_of(apart,
                          [](const auto& part) { return !check::observes_nothing(part.second); }) ||
      std::ranges::any_of(run.outcome.queue_history, [](const HistoryRecord& record) {
        return record.op == HistoryOp::kDequeue && record.ended == Ended::kOk;
      });
  run.kind = run.outcome.kind;
  run.why = run.outcome.why;
  auto audit = check_audit(std::exchange(run.outcome.audit, {}));
  run.outcome.counts.merge(audit.counts);
  if (!audit.violation.empty()) {
    run.finding = Finding::kUnsafe;
    run.kind = "audit";
    run.why = "audit: " + audit.violation;
    run.audit_file = std::move(audit.file);
  } else if (run.outcome.failure != sim::Failure::kNone) {
    run.finding =
        run.outcome.failure == sim::Failure::kSafety ? Finding::kUnsafe : Finding::kNotConverged;
  } else if (!has_history) {
    run.finding = Finding::kNoHistory;
    run.why = "the invariants hold, and no client got a result to check";
  } else {
    judge(run, budget);
    for (auto& [level, history] : apart) {
      if (run.finding != Finding::kUnsafe) {
        judge_sessions(run, std::move(history), budget);
      }
    }
    judge_queues(run);
  }
  return run;
}

std::string to_json(const sim::Options& options) {
  nlohmann::ordered_json numbers;
  numbers["seed"] = options.seed;
  for (const auto& option : sim::option_table()) {
    numbers[option.name] = options.*(option.field);
  }
  return nlohmann::ordered_json{{"sim", numbers}}.dump(2) + '\n';
}

Result<sim::Options> from_json(const std::string& text) {
  const auto json = nlohmann::json::parse(text, nullptr, false);
  if (!json.is_object() || !json.contains("sim") || !json["sim"].is_object()) {
    return fail(ErrorCode::kConfig, "not a file of the form {{\"sim\": {{\"seed\": 7, ...}}}}");
  }
  sim::Options options;
  for (const auto& [name, value] : json["sim"].items()) {
    if (!value.is_number_integer() || (name == "seed" && !value.is_number_unsigned())) {
      return fail(ErrorCode::kConfig, "sim.{} is not a whole number", name);
    }
    if (name == "seed") {
      options.seed = value.get<std::uint64_t>();
    } else if (const auto done = sim::set(options, fmt::format("{}={}", name, value.dump()));
               !done) {
      return std::unexpected(done.error());
    }
  }
  return options;
}

}  // namespace kvorum::lab
