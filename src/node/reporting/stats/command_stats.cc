#include "node/reporting/stats/command_stats.h"

#include <chrono>
#include <map>

namespace kvorum::node {

void CommandStats::on_answered(const CommandSpec& row, Instant arrived, bool failed) {
  if (answered_.empty() || answered_.back().row != &row || answered_.back().arrived != arrived) {
    answered_.push_back({&row, arrived});
  }
  ++answered_.back().calls;
  if (failed) {
    ++rows_[&row].failed;
  }
}

void CommandStats::on_script_call(const CommandSpec& row, bool failed) {
  auto& counters = rows_[&row];
  ++counters.calls;
  counters.failed += failed ? 1 : 0;
}

void CommandStats::end_iteration(Instant now) {
  for (const auto& [row, arrived, calls] : answered_) {
    auto& counters = rows_[row];
    counters.calls += calls;
    counters.time += calls * (now - arrived);
  }
  answered_.clear();
}

std::vector<status::Record> CommandStats::records() const {
  std::map<ByteView, Counters> by_name;
  // tidy: allow pure, because the rows are sorted by name
  for (const auto& [row, counters] : rows_) {
    by_name[row->name] = counters;
  }
  for (const auto& batch : answered_) {
    by_name[batch.row->name].calls += batch.calls;
  }
  std::vector<status::Record> lines;
  for (const auto& [name, counters] : by_name) {
    const auto usec = std::chrono::duration<double, std::micro>(counters.time).count();
    const auto per_call = counters.calls == 0 ? 0 : usec / static_cast<double>(counters.calls);
    lines.push_back({"cmdstat_",
                     std::string(name),
                     {{"calls", counters.calls},
                      {"usec", status::Decimal{usec, 0}},
                      {"usec_per_call", status::Decimal{per_call, 2}},
                      {"rejected_calls", counters.rejected},
                      {"failed_calls", counters.failed}}});
  }
  return lines;
}

}  // namespace kvorum::node
