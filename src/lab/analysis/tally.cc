#include "lab/analysis/tally.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>
#include <vector>

#include "check/judge.h"
#include "lab/analysis/expect.h"
#include "lab/analysis/siblings.h"
#include "text/counts.h"
#include "text/table.h"

namespace kvorum::lab {
namespace {

bool acknowledged_write(const HistoryRecord& operation) {
  return operation.op != HistoryOp::kGet && operation.ended == Ended::kOk;
}

// As if no answer had come.
HistoryRecord given_up(HistoryRecord write) {
  write.ended = Ended::kUnknown;
  if (write.op == HistoryOp::kIncr) {
    write.value.reset();  // its result, which nobody has seen now
  }
  return write;
}

// Those of one key.
class Losses {
 public:
  Losses(const RunRecord& record, const std::string& key, const check::Budget& budget)
      : budget_(budget) {
    part_.scenario.initial = record.scenario.initial;
    part_.scenario.conflict = record.scenario.conflict;
    for (const auto& operation : record.history) {
      if (operation.key == key && operation.op != HistoryOp::kGet) {
        part_.history.push_back(operation);
      }
    }
    std::copy_if(record.rest.begin(), record.rest.end(), std::back_inserter(part_.history),
                 [&](const HistoryRecord& held) { return held.key == key; });
  }

  std::optional<std::size_t> count() {
    std::vector<std::size_t> writes;
    for (std::size_t i = 0; i < part_.history.size(); ++i) {
      if (acknowledged_write(part_.history[i])) {
        writes.push_back(i);
      }
    }
    const auto all = part_.history;
    std::vector<std::size_t> lost;
    while (!durable() && !exhausted_ && !writes.empty()) {  // starts rise with the index
      lost.push_back(writes.back());
      writes.pop_back();
      part_.history[lost.back()] = given_up(all[lost.back()]);
    }
    std::size_t kept = 0;  // given up on the way to an earlier one
    for (const auto write : lost) {
      auto without = std::exchange(part_.history[write], all[write]);
      if (durable()) {
        ++kept;
      } else {
        part_.history[write] = std::move(without);
      }
    }
    return exhausted_ ? std::nullopt : std::optional(lost.size() - kept);
  }

 private:
  bool durable() {
    const auto verdict = check::judge_durability(history_of(part_), budget_);
    exhausted_ = exhausted_ || verdict.answer == check::Answer::kUnknown;
    return verdict.answer == check::Answer::kOk;
  }

  const check::Budget& budget_;
  RunRecord part_;
  bool exhausted_ = false;
};

struct Turn {
  std::int64_t at_ns = 0;
  int waiting = 0;  // clients, more or fewer
  bool served = false;
};

std::vector<Turn> turns_of(const RunRecord& record) {
  std::vector<Turn> turns;
  for (const auto& operation : record.history) {
    if (!operation.final) {
      turns.push_back({operation.start_ns, 1, false});
      turns.push_back({std::max(operation.start_ns, operation.end_ns), -1, is_served(operation)});
    }
  }
  std::stable_sort(turns.begin(), turns.end(),
                   [](const Turn& a, const Turn& b) { return a.at_ns < b.at_ns; });
  return turns;
}

// Who was refused and asks again later has waited all the time.
void find_gap(const RunRecord& record, Tally& tally) {
  const auto look = [&tally](std::int64_t from_ns, std::int64_t to_ns) {
    if (to_ns - from_ns > tally.gap_ns) {
      tally.gap_ns = to_ns - from_ns;
      tally.gap_from_ns = from_ns;
    }
  };
  std::optional<std::int64_t> since;
  int waiting = 0;
  for (const auto& turn : turns_of(record)) {
    waiting += turn.waiting;
    if (turn.served) {
      look(since.value_or(turn.at_ns), turn.at_ns);
      since = waiting > 0 ? std::optional(turn.at_ns) : std::nullopt;
    } else if (!since) {
      since = turn.at_ns;
    }
  }
  if (since) {
    look(*since, record.took_ns);
  }
}

}  // namespace

bool is_served(const HistoryRecord& operation) {
  return operation.ended == Ended::kOk ||
         (operation.ended == Ended::kFailed && operation.err.empty());
}

std::vector<std::optional<ReadAge>> client_read_ages(const RunRecord& record) {
  auto history = history_of(record);
  for (std::size_t i = 0; i < record.history.size(); ++i) {
    if (const auto newest = last_sibling(record, record.history[i])) {
      history.operations[i].value = history.texts.add(*newest);
    }
  }
  auto ages = read_ages(history);
  for (std::size_t i = 0; i < ages.size(); ++i) {
    if (record.history[i].final) {
      ages[i].reset();
    }
  }
  return ages;
}

std::optional<std::size_t> lost_writes(const RunRecord& record, std::chrono::nanoseconds budget) {
  const check::Budget all(budget, kJudgeBytes);
  std::set<std::string> keys;
  for (const auto& operation : record.history) {
    if (acknowledged_write(operation)) {
      keys.insert(operation.key);
    }
  }
  if (!keys.empty() && record.rest.empty()) {
    return {};
  }
  std::size_t lost = 0;
  for (const auto& key : keys) {
    const auto count = Losses(record, key, all).count();
    if (!count) {
      return {};
    }
    lost += *count;
  }
  return lost;
}

void add_play(const RunRecord& record, std::chrono::nanoseconds budget, Tally& tally) {
  ++tally.plays;
  for (const auto& operation : record.history) {
    if (operation.final) {
      continue;
    }
    const bool served = is_served(operation);
    tally.reads += served && operation.op == HistoryOp::kGet ? 1 : 0;
    tally.writes += acknowledged_write(operation) ? 1 : 0;
    tally.refused += operation.ended == Ended::kFailed && !served ? 1 : 0;
    tally.unknown += operation.ended == Ended::kUnknown ? 1 : 0;
  }
  for (const auto& age : client_read_ages(record)) {
    if (age && age->newer > 0) {
      ++tally.stale;
      tally.stale_ms.push_back(static_cast<double>(age->outdated_ns) / 1e6);
    }
  }
  const auto lost = lost_writes(record, budget);
  tally.lost = tally.lost && lost ? std::optional(*tally.lost + *lost) : std::nullopt;
  find_gap(record, tally);
}

std::string tally_text(const Tally& tally) {
  const auto ms = [](std::int64_t ns) {
    return fmt::format("{:.{}f} ms", static_cast<double>(ns) / 1e6, ns < 10'000'000 ? 1 : 0);
  };
  const auto served = counted(tally.writes, "write") + ", " + counted(tally.reads, "read") +
                      (tally.stale == 0 ? "" : fmt::format("; {} stale", tally.stale));
  const auto lost = tally.lost ? counted(*tally.lost, "acknowledged write")
                               : "not known: the replicas did not converge, or the check timed out";
  const auto unknown = counted(tally.unknown, "request") +
                       (tally.unknown == 0 ? "" : " that may have taken effect, or still may");
  const auto gap =
      fmt::format("{} without an answer{}", ms(tally.gap_ns),
                  tally.plays == 1 ? fmt::format(", from {} on", ms(tally.gap_from_ns)) : "");
  return text_table({{"acknowledged", served},
                     {"lost", lost},
                     {"refused", counted(tally.refused, "request")},
                     {"unknown", unknown},
                     {"longest gap", gap}});
}

}  // namespace kvorum::lab
