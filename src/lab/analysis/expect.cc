#include "lab/analysis/expect.h"

#include <fmt/format.h>

#include <algorithm>

#include "check/judge.h"
#include "lab/analysis/siblings.h"
#include "lab/applications/application.h"
#include "lab/runner/client_sessions.h"
#include "lab/runner/requests.h"
#include "model/levels/level_table.h"
#include "trace/describe.h"

namespace kvorum::lab {
namespace {

Expected expect_model(const check::Verdict& verdict, bool should_hold) {
  Expected out;
  out.text =
      fmt::format("{} {}", check::to_string(verdict.model), should_hold ? "holds" : "is violated");
  const auto wanted = should_hold ? check::Answer::kOk : check::Answer::kViolation;
  out.met = verdict.answer == wanted;
  out.undecided = verdict.answer == check::Answer::kUnknown;
  if (out.undecided) {
    out.why = verdict.reason + ": " + verdict.detail;
  } else if (!out.met) {
    out.why = should_hold ? verdict.sentence : "it holds";
  }
  return out;
}

bool has_value(const RunRecord& record, const HistoryRecord& read,
               const std::optional<std::string>& value) {
  return read.value == value ||
         (value && record.scenario.conflict == "siblings" && read.value == sort_siblings(*value));
}

// Of every replica, once it was quiet.
Expected expect_final(const RunRecord& record, const std::string& key,
                      const std::optional<std::string>& value) {
  Expected out;
  out.text = fmt::format("in the end {} = {}", check::shown(key), shown(value));
  out.met = true;
  for (const auto& read : record.history) {
    if (read.final && read.key == key && !has_value(record, read, value)) {
      out.met = false;
      out.why = fmt::format("node {} holds {}", read.node, shown(read.value));
    }
  }
  return out;
}

Expected expect_conflict(const RunRecord& record, const std::string& key, bool wanted) {
  const auto& run = *record.trace;
  const bool keeps_siblings = record.scenario.conflict == "siblings";
  Expected out;
  out.text = fmt::format("{} conflict on {}", wanted ? "a" : "no", check::shown(key));
  const auto found = std::ranges::find_if(run.entries, [&](const TraceEntry& entry) {
    const auto& event = entry.event;
    const bool keeps_both = keeps_siblings && event.kind == trace::Kind::kValue &&
                            event.states.at(0).siblings.size() > 1;
    return (event.kind == trace::Kind::kConflict || keeps_both) &&
           event.states.at(0).key == trace::clipped(key);
  });
  if (found != run.entries.end()) {
    out.met = wanted;
    out.why = wanted ? "" : fmt::format("node {} found one", found->event.node.value());
  } else if (run.state_end_ns) {
    out.undecided = true;
    out.why = "the trace reached its size limit";
  } else {
    out.met = !wanted;
    out.why = wanted ? "no node found one" : "";
  }
  return out;
}

// A target has no levels, so it must provide that of the scenario.
std::optional<check::Model> required_model(const RunRecord& record) {
  const auto& expect = record.scenario.expect;
  if (record.system.empty() || !expect.model || expect.model->kind != check::ModelKind::kLevels) {
    return expect.model;
  }
  const auto& level = record.scenario.level;
  const auto own = is_ordered(level) || level.kind == LevelKind::kCausal
                       ? check::models_of(level).front()
                       : check::Model{check::ModelKind::kConvergence, 0};
  return expect.violates == own ? std::nullopt : std::optional(own);
}

}  // namespace

Expected expect_invariant(const RunRecord& record, bool should_hold) {
  const auto result = *check_invariant(record);
  Expected out;
  out.text = fmt::format("invariant {} ({})", should_hold ? "kept" : "broken",
                         application_of(record.scenario)->invariant);
  out.met = result.state() == (should_hold ? InvariantState::kKept : InvariantState::kBroken);
  out.undecided = result.state() == InvariantState::kUndecided;
  out.why = result.describe();
  return out;
}

Expected expect_never(const RunRecord& record, const std::vector<Sighting>& sightings) {
  const bool seen = was_seen(record, sightings);
  return {"never " + describe(sightings), !seen, false, seen ? "it was observed" : ""};
}

check::History history_of(const RunRecord& record) {
  check::History history;
  history.source = "history.jsonl";
  for (auto operation : record.history) {
    if (auto last = operation.final ? last_sibling(record, operation) : std::nullopt) {
      operation.value = std::move(last);
    }
    history.add(operation);
  }
  for (const auto& [key, value] : record.scenario.initial) {
    history.initial[history.texts.add(key)] = history.texts.add(value);
  }
  return history;
}

std::string describe(const std::vector<Sighting>& sightings) {
  std::string text;
  for (const auto& one : sightings) {
    text += fmt::format("{}client {} read {} = {}", text.empty() ? "" : " and ", one.client,
                        check::shown(one.key), shown(one.value));
  }
  return text;
}

bool was_seen(const RunRecord& record, const std::vector<Sighting>& sightings) {
  return std::all_of(sightings.begin(), sightings.end(), [&](const Sighting& one) {
    const auto last = std::find_if(
        record.history.rbegin(), record.history.rend(), [&](const HistoryRecord& read) {
          return read.client == one.client && read.op == HistoryOp::kGet && read.key == one.key &&
                 read.ended == Ended::kOk && !read.final;
        });
    return last != record.history.rend() && has_value(record, *last, one.value);
  });
}

check::Verdict check_model(const RunRecord& record, const check::History& history,
                           const check::Model& model, std::chrono::nanoseconds budget) {
  if (model.kind != check::ModelKind::kConvergence && model.kind != check::ModelKind::kQuorum &&
      std::ranges::any_of(record.history, [&](const HistoryRecord& read) {
        return last_sibling(record, read).has_value();
      })) {
    check::Verdict verdict;
    verdict.model = model;
    verdict.answer = check::Answer::kUnknown;
    verdict.reason = "unsupported";
    verdict.detail = "a read returned siblings, so only convergence and quorum can be checked";
    return verdict;
  }
  if (auto verdict = check::nothing_to_check(history, model)) {
    return std::move(*verdict);
  }
  return check::judge(history, model, check::Budget(budget, kJudgeBytes));
}

void judge(const check::History& history, std::chrono::nanoseconds budget, RunRecord& record) {
  const auto& expect = record.scenario.expect;
  const bool per_connection =
      !record.scenario.session_tokens && is_per_session(record.scenario.level);
  const auto judged = [&](const check::Model& model) {
    if (per_connection) {
      return check_model(record, split_by_connection(history, record), model, budget);
    }
    return check_model(record, history, model, budget);
  };
  const auto required = required_model(record);
  if (required) {
    record.verdict = judged(*required);
    record.expected.push_back(expect_model(record.verdict, true));
    record.expected.back().text += per_connection ? " with each connection as a session" : "";
  }
  if (expect.violates) {
    auto verdict = judged(*expect.violates);
    record.expected.push_back(expect_model(verdict, false));
    if (!required || record.verdict.answer == check::Answer::kOk) {
      record.verdict = std::move(verdict);  // the one that there is something to tell about
    }
  }
  if (expect.invariant) {
    record.expected.push_back(expect_invariant(record, *expect.invariant));
  }
  for (const auto& [key, value] : expect.final) {
    record.expected.push_back(expect_final(record, key, value));
  }
  for (const auto& [key, wanted] : expect.conflicts) {
    if (record.trace) {
      record.expected.push_back(expect_conflict(record, key, wanted));
    }
  }
  for (const auto& sightings : expect.never) {
    record.expected.push_back(expect_never(record, sightings));
  }
}

PlayResult result_of(const RunRecord& record) {
  auto result = PlayResult::kMet;
  for (const auto& expected : record.expected) {
    if (!expected.met && !expected.undecided) {
      return PlayResult::kNotMet;
    }
    result = expected.undecided ? PlayResult::kUndecided : result;
  }
  return result;
}

}  // namespace kvorum::lab
