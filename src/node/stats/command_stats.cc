#include "node/stats/command_stats.h"

#include <fmt/format.h>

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

void CommandStats::end_iteration(Instant now) {
  for (const auto& [row, arrived, calls] : answered_) {
    auto& counters = rows_[row];
    counters.calls += calls;
    counters.time += calls * (now - arrived);
  }
  answered_.clear();
}

std::string CommandStats::text() const {
  std::map<ByteView, Counters> by_name;
  // tidy: allow pure, because the rows are sorted by name
  for (const auto& [row, counters] : rows_) {
    by_name[row->name] = counters;
  }
  for (const auto& batch : answered_) {
    by_name[batch.row->name].calls += batch.calls;
  }
  std::string text;
  for (const auto& [name, counters] : by_name) {
    const auto usec = std::chrono::duration<double, std::micro>(counters.time).count();
    text += fmt::format(
        "cmdstat_{}:calls={},usec={:.0f},usec_per_call={:.2f},rejected_calls={},failed_calls={}"
        "\r\n",
        name, counters.calls, usec,
        counters.calls == 0 ? 0 : usec / static_cast<double>(counters.calls), counters.rejected,
        counters.failed);
  }
  return text;
}

}  // namespace kvorum::node
