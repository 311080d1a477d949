#include "lab/applications/invariant.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/shown_text.h"
#include "lab/analysis/siblings.h"
#include "lab/analysis/tally.h"
#include "lab/applications/application.h"
#include "lab/runner/requests.h"

namespace kvorum::lab {
namespace {

bool ends_with_last_write(const RunRecord& record, const std::string& key) {
  const auto read = std::ranges::find(record.rest, key, &HistoryRecord::key);
  if (read == record.rest.end()) {
    return false;
  }
  const auto sibling = last_sibling(record, *read);
  const auto value = sibling ? sibling : read->value;
  const HistoryRecord* source = nullptr;
  const HistoryRecord* last_acknowledged = nullptr;
  for (const auto* write : requests_for(record, key)) {
    if (write->op == HistoryOp::kPut && write->ended != Ended::kFailed) {
      source = write->value == value ? write : source;
      last_acknowledged = write->ended == Ended::kOk ? write : last_acknowledged;
    }
  }
  if (source == nullptr) {
    const auto initial = record.scenario.initial.find(key);
    return last_acknowledged == nullptr &&
           (initial == record.scenario.initial.end() ? !value : value == initial->second);
  }
  return source->ended == Ended::kUnknown || source->end_ns >= last_acknowledged->start_ns;
}

}  // namespace

const char* to_string(InvariantState state) {
  switch (state) {
    case InvariantState::kKept:
      return "kept";
    case InvariantState::kBroken:
      return "broken";
    case InvariantState::kRefused:
      return "refused";
    case InvariantState::kUndecided:
      break;
  }
  return "undecided";
}

void InvariantFinding::add_cases(std::size_t cases, std::string_view key, std::string_view what) {
  count += cases;
  if (cases > 0 && examples.size() < kMaxExamples) {
    examples.push_back(fmt::format("{}: {}", kvorum::shown(key), what));
  }
}

void InvariantResult::add(const InvariantResult& other) {
  findings.resize(other.findings.size());
  for (std::size_t i = 0; i < findings.size(); ++i) {
    findings[i].text = other.findings[i].text;
    findings[i].count += other.findings[i].count;
    findings[i].total += other.findings[i].total;
  }
  uncertain += other.uncertain;
  if (refused_command.empty()) {
    refused_command = other.refused_command;
  }
}

InvariantState InvariantResult::state() const {
  if (std::ranges::any_of(findings,
                          [](const InvariantFinding& finding) { return finding.count > 0; })) {
    return InvariantState::kBroken;
  }
  if (!refused_command.empty()) {
    return InvariantState::kRefused;
  }
  return uncertain > 0 || findings.empty() || findings.front().total == 0
             ? InvariantState::kUndecided
             : InvariantState::kKept;
}

std::string InvariantResult::describe() const {
  const auto now = state();
  if (now == InvariantState::kRefused) {
    return fmt::format("the keyspace refuses {}", refused_command);
  }
  if (now == InvariantState::kUndecided && uncertain == 0) {
    return "too few requests succeeded to test the invariant";
  }
  std::vector<std::string> parts;
  for (const auto& finding : findings) {
    if (finding.count > 0 || (now != InvariantState::kBroken && parts.empty())) {
      parts.push_back(fmt::format("{} of {} {}", finding.count, finding.total, finding.text));
    }
  }
  if (uncertain > 0) {
    parts.push_back(
        fmt::format("not counted: {} that a write with an unknown outcome may explain", uncertain));
  }
  return fmt::format("{}", fmt::join(parts, "; "));
}

std::optional<InvariantResult> check_invariant(const RunRecord& record) {
  const auto* application = application_of(record.scenario);
  if (application == nullptr) {
    return std::nullopt;
  }
  auto result = application->check(record);
  result.refused_command = refused_command(record, record.scenario.load->keys);
  return result;
}

std::string refused_command(const RunRecord& record, const std::vector<std::string>& keys) {
  for (const auto& request : record.history) {
    if ((request.err.starts_with("REFUSED") || request.err.starts_with("LEVEL")) &&
        std::ranges::find(keys, request.key) != keys.end()) {
      Operation operation;
      operation.op = request.op;
      operation.expect = request.expect;
      return make_request(operation, std::nullopt).args.front();
    }
  }
  return {};
}

std::string run_time_text(std::int64_t ns) {
  return fmt::format("{:.1f} ms", static_cast<double>(ns) / 1e6);
}

std::vector<const HistoryRecord*> requests_for(const RunRecord& record, const std::string& key) {
  std::vector<const HistoryRecord*> requests;
  for (const auto& request : record.history) {
    if (!request.final && request.key == key) {
      requests.push_back(&request);
    }
  }
  return requests;
}

std::string final_value(const RunRecord& record, const std::string& key) {
  const auto read = std::ranges::find(record.rest, key, &HistoryRecord::key);
  return read == record.rest.end() ? "" : read->value.value_or("");
}

InvariantFinding count_stale_reads(std::string_view text, const RunRecord& record,
                                   const std::vector<std::string>& keys) {
  const std::set<std::string> wanted(keys.begin(), keys.end());
  InvariantFinding finding{text};
  const auto ages = client_read_ages(record);
  for (std::size_t i = 0; i < ages.size(); ++i) {
    if (ages[i] && wanted.contains(record.history[i].key)) {
      ++finding.total;
      if (const auto& read = record.history[i]; ages[i]->newer > 0) {
        finding.add_cases(1, read.key,
                          fmt::format("client {} read {} at {}", read.client,
                                      kvorum::shown(read.value.value_or("nothing")),
                                      run_time_text(read.start_ns)));
      }
    }
  }
  return finding;
}

InvariantFinding count_lost_last_writes(std::string_view text, const RunRecord& record,
                                        const std::vector<std::string>& keys) {
  InvariantFinding finding{text, 0, keys.size()};
  for (const auto& key : keys) {
    if (!ends_with_last_write(record, key)) {
      finding.add_cases(1, key, "ended as " + kvorum::shown(final_value(record, key)));
    }
  }
  return finding;
}

SumRange sum_of_increments(const std::vector<const HistoryRecord*>& requests) {
  SumRange sum;
  for (const auto* request : requests) {
    if (request->op == HistoryOp::kIncr && request->ended != Ended::kFailed) {
      const bool certain = request->ended == Ended::kOk;
      sum.least += certain || request->by < 0 ? request->by : 0;
      sum.most += certain || request->by > 0 ? request->by : 0;
    }
  }
  return sum;
}

}  // namespace kvorum::lab
