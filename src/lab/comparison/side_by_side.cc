#include "lab/comparison/side_by_side.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "check/judge.h"
#include "lab/analysis/expect.h"
#include "lab/analysis/latency.h"
#include "lab/analysis/tally.h"
#include "text/table.h"

namespace kvorum::lab {
namespace {

using check::ModelKind;

constexpr auto kComparedModels = std::to_array<ModelKind>({
    ModelKind::kLinearizable,
    ModelKind::kSequential,
    ModelKind::kDurability,
    ModelKind::kConvergence,
});
constexpr auto kOps = std::to_array<HistoryOp>({
    HistoryOp::kGet,
    HistoryOp::kPut,
    HistoryOp::kDelete,
    HistoryOp::kCas,
    HistoryOp::kAppend,
    HistoryOp::kIncr,
});

std::string shown(const Side::Judged& judged) {
  const auto plays = judged.ok + judged.violated + judged.unknown + judged.unsupported;
  const auto of = [&](const char* word, std::size_t count, bool is_bound = false) {
    return plays == 1
               ? word
               : fmt::format("{} in {}{} of {}", word, is_bound ? "at least " : "", count, plays);
  };
  if (judged.violated > 0) {
    return of("violation", judged.violated, judged.unknown + judged.unsupported > 0);
  }
  if (judged.unknown > 0) {
    return of("unknown", judged.unknown);
  }
  return judged.ok > 0 ? "ok" : "-";
}

std::string percentiles(const Side& side, HistoryOp op) {
  const auto rows = latencies(side.together);
  const auto row =
      std::find_if(rows.begin(), rows.end(), [op](const LatencyRow& one) { return one.op == op; });
  return row == rows.end() || row->count == 0
             ? "-"
             : fmt::format("{:.3f} / {:.3f}", row->p50_ms, row->p99_ms);
}

}  // namespace

std::vector<check::Verdict> add_play(const RunRecord& record, std::chrono::nanoseconds budget,
                                     Side& side) {
  add_play(record, budget, side.tally);
  side.as_expected += result_of(record) == PlayResult::kMet ? 1 : 0;
  side.models.resize(kComparedModels.size());
  const auto history = history_of(record);
  std::vector<check::Verdict> violations;
  for (std::size_t i = 0; i < kComparedModels.size(); ++i) {
    auto& judged = side.models[i];
    judged.model = {kComparedModels[i], 0};
    const auto verdict = check_model(record, history, judged.model, budget);
    const bool unsupported = verdict.reason == "unsupported";
    judged.ok += verdict.answer == check::Answer::kOk ? 1 : 0;
    judged.violated += verdict.answer == check::Answer::kViolation ? 1 : 0;
    judged.unknown += verdict.answer == check::Answer::kUnknown && !unsupported ? 1 : 0;
    judged.unsupported += unsupported ? 1 : 0;
    if (verdict.answer == check::Answer::kViolation) {
      violations.push_back(verdict);
    }
  }
  for (auto operation : record.history) {
    operation.level.clear();  // one row for each kind of operation
    side.together.history.push_back(std::move(operation));
  }
  return violations;
}

std::vector<std::vector<std::string>> compared(const std::vector<Side>& sides) {
  std::vector<std::vector<std::string>> rows;
  const auto row = [&](const std::string& name, const auto& cell) {
    rows.push_back({name});
    for (const auto& side : sides) {
      rows.back().push_back(cell(side));
    }
  };
  row("", [](const Side& side) { return side.system; });
  row("runs as expected",
      [](const Side& side) { return fmt::format("{} of {}", side.as_expected, side.tally.plays); });
  for (std::size_t i = 0; i < kComparedModels.size(); ++i) {
    row(check::to_string(check::Model{kComparedModels[i], 0}),
        [i](const Side& side) { return shown(side.models[i]); });
  }
  row("acknowledged writes lost", [](const Side& side) {
    return side.tally.lost ? fmt::to_string(*side.tally.lost) : "unknown";
  });
  row("stale reads",
      [](const Side& side) { return fmt::format("{} of {}", side.tally.stale, side.tally.reads); });
  row("refused / unknown", [](const Side& side) {
    return fmt::format("{} / {}", side.tally.refused, side.tally.unknown);
  });
  row("longest gap, ms", [](const Side& side) {
    return fmt::format("{:.1f}", static_cast<double>(side.tally.gap_ns) / 1e6);
  });
  for (const auto op : kOps) {
    row(fmt::format("{}: p50 / p99 ms", to_string(op)),
        [op](const Side& side) { return percentiles(side, op); });
    const auto& cells = rows.back();
    if (std::all_of(cells.begin() + 1, cells.end(), [](const auto& one) { return one == "-"; })) {
      rows.pop_back();
    }
  }
  return rows;
}

std::string side_by_side(const std::vector<Side>& sides) { return text_table(compared(sides)); }

}  // namespace kvorum::lab
