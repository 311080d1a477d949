#include "sim/loads/cluster/list_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace kvorum::sim {
namespace {

// An operation that took effect.
struct ListStep {
  const HistoryRecord* record;
  std::uint64_t length;  // after it

  bool writes() const { return record->op == HistoryOp::kAppend; }
  // Reads come after the write that they saw.
  std::uint64_t rank() const { return 2 * length + (writes() ? 0 : 1); }
  std::string text() const {
    return fmt::format(
        "{} at length {} (node {}, {} ms)",
        writes() ? "write " + record->value.value_or("") : "a " + record->level + " read", length,
        record->node, record->start_ns / 1'000'000);
  }
};

std::string check_connection_order(const std::vector<ListStep>& steps) {
  std::map<std::uint32_t, const ListStep*> latest;
  for (const auto& step : steps) {
    if (step.record->client == 0 || step.record->level == "prefix") {
      continue;
    }
    auto& previous = latest[step.record->client];
    if (previous != nullptr && previous->rank() > step.rank()) {
      return fmt::format("{} overtook {} on its connection", step.text(), previous->text());
    }
    previous = step.record->ended == Ended::kOk ? &step : previous;
  }
  return {};
}

std::string check_real_time_order(std::vector<ListStep> steps) {
  std::ranges::stable_sort(steps, {}, [](const ListStep& step) {
    return std::pair(step.rank(), step.record->start_ns);
  });
  const ListStep* last_begun = nullptr;
  for (const auto& step : steps) {
    const auto& record = *step.record;
    if (last_begun != nullptr && record.ended == Ended::kOk &&
        record.end_ns < last_begun->record->start_ns) {
      return fmt::format("{} began after {} had ended", last_begun->text(), step.text());
    }
    if (record.level == "linearizable" &&
        (last_begun == nullptr || record.start_ns > last_begun->record->start_ns)) {
      last_begun = &step;
    }
  }
  return {};
}

}  // namespace

std::string check_list_history(const std::vector<HistoryRecord>& history,
                               const std::vector<std::string>& final_list) {
  std::map<std::string, std::uint64_t> lengths;
  for (const auto& element : final_list) {
    if (!lengths.emplace(element, lengths.size() + 1).second) {
      return fmt::format("write {} took effect twice", element);
    }
  }
  auto unexplained = lengths;
  std::vector<ListStep> steps;
  for (const auto& record : history) {
    const ListStep step{&record, record.version.value_or(0)};
    const auto found = lengths.find(record.value.value_or(""));
    const bool is_present = found != lengths.end();
    if (record.ended == Ended::kOk && (step.writes() ? !is_present || found->second != step.length
                                                     : step.length > final_list.size())) {
      return "the final list contradicts " + step.text();
    }
    if (is_present && record.ended != Ended::kFailed) {
      unexplained.erase(found->first);
      steps.push_back({&record, found->second});
    } else if (record.ended == Ended::kOk) {
      steps.push_back(step);
    }
  }
  if (!unexplained.empty()) {
    return fmt::format("write {} was refused and took effect", unexplained.begin()->first);
  }
  const auto violation = check_connection_order(steps);
  return violation.empty() ? check_real_time_order(std::move(steps)) : violation;
}

}  // namespace kvorum::sim
