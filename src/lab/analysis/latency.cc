#include "lab/analysis/latency.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <map>
#include <numeric>

#include "lab/analysis/availability.h"
#include "text/table.h"

namespace kvorum::lab {
namespace {

constexpr double kMillisecond = 1e6;  // in ns

struct Sample {
  LatencyRow row;
  std::vector<double> ms;
};

// The least value that so many of a hundred do not exceed.
double percentile(const std::vector<double>& sorted, double percent) {
  const auto rank = std::ceil(percent / 100 * static_cast<double>(sorted.size()));
  return sorted[static_cast<std::size_t>(std::max(rank, 1.0)) - 1];
}

}  // namespace

Summary summarize(std::vector<double> ms) {
  Summary out;
  out.count = ms.size();
  if (!ms.empty()) {
    std::sort(ms.begin(), ms.end());
    out.mean_ms = std::accumulate(ms.begin(), ms.end(), 0.0) / static_cast<double>(ms.size());
    out.p50_ms = percentile(ms, 50);
    out.p99_ms = percentile(ms, 99);
    out.max_ms = ms.back();
  }
  return out;
}

std::vector<LatencyRow> latencies(const RunRecord& record) {
  std::map<std::string, std::size_t> levels;  // to its place
  std::map<std::pair<std::size_t, HistoryOp>, Sample> samples;
  for (const auto& operation : record.history) {
    if (operation.final) {
      continue;
    }
    const auto place = levels.try_emplace(operation.level, levels.size()).first->second;
    auto& sample = samples[{place, operation.op}];
    sample.row.level = operation.level.empty() ? "-" : operation.level;
    sample.row.op = operation.op;
    switch (operation.ended) {
      case Ended::kOk:
        sample.ms.push_back(static_cast<double>(operation.end_ns - operation.start_ns) /
                            kMillisecond);
        break;
      case Ended::kFailed:
        ++sample.row.failed;
        break;
      case Ended::kUnknown:
        ++sample.row.unknown;
        break;
    }
  }
  std::vector<LatencyRow> rows;
  for (auto& [place, sample] : samples) {
    const auto times = summarize(std::move(sample.ms));
    auto& row = sample.row;
    row.count = times.count;
    row.mean_ms = times.mean_ms;
    row.p50_ms = times.p50_ms;
    row.p99_ms = times.p99_ms;
    row.max_ms = times.max_ms;
    rows.push_back(std::move(row));
  }
  return rows;
}

std::vector<ClientTime> client_times(const RunRecord& record) {
  std::map<std::uint32_t, ClientTime> times;
  const auto saw = [&times](std::uint32_t client, std::int64_t at_ns) {
    auto& time = times[client];
    time.client = client;
    time.ms = std::max(time.ms, static_cast<double>(at_ns) / kMillisecond);
  };
  for (const auto& operation : record.history) {
    if (!operation.final) {
      saw(operation.client,
          operation.ended == Ended::kUnknown ? operation.start_ns : operation.end_ns);
      ++times[operation.client].operations;
    }
  }
  for (const auto& event : record.events) {
    if (event.client >= 0 && times.contains(static_cast<std::uint32_t>(event.client))) {
      saw(static_cast<std::uint32_t>(event.client), event.at_ns);
    }
  }
  std::vector<ClientTime> out;
  for (const auto& [client, time] : times) {
    out.push_back(time);
  }
  return out;
}

void add_zone_latencies(const RunRecord& record, std::vector<ZoneLatency>& zones) {
  const auto& names = record.scenario.zones;
  if (names.empty()) {
    return;
  }
  while (zones.size() < names.size()) {
    zones.push_back({names[zones.size()], {}, {}});
  }
  std::map<std::uint32_t, ZoneLatency*> homes;  // by client
  for (const auto& request : record.history) {
    auto& zone = zones[(request.node - 1) % zones.size()];
    homes.try_emplace(request.client, &zone);
    if (!request.final && request.ended == Ended::kOk) {
      (request.op == HistoryOp::kGet ? zone.read_ms : zone.write_ms)
          .push_back(static_cast<double>(request.end_ns - request.start_ns) / kMillisecond);
    }
  }
  for (const auto& wait : client_waits(record)) {
    if (auto* home = homes[wait.client]) {
      home->worst_wait_ms = std::max(home->worst_wait_ms,
                                     static_cast<double>(wait.to_ns - wait.from_ns) / kMillisecond);
    }
  }
}

std::string latency_table(const RunRecord& record) {
  const auto ms = [](double value) { return fmt::format("{:.3f}", value); };
  TextRows lines = {
      {"level", "op", "count", "mean ms", "p50 ms", "p99 ms", "max ms", "failed", "unknown"}};
  for (const auto& row : latencies(record)) {
    lines.push_back({row.level, to_string(row.op), fmt::to_string(row.count), ms(row.mean_ms),
                     ms(row.p50_ms), ms(row.p99_ms), ms(row.max_ms), fmt::to_string(row.failed),
                     fmt::to_string(row.unknown)});
  }
  const auto count = number_column(6);
  const auto millis = number_column(9);
  auto out = text_table(
      lines,
      {{}, {.min_width = 6}, count, millis, millis, millis, millis, count, number_column(7)});
  const auto at = std::back_inserter(out);
  for (const auto& time : client_times(record)) {
    fmt::format_to(at, "client {:<4}  {:>5} operation{}  in {:.3f} ms\n", time.client,
                   time.operations, time.operations == 1 ? " " : "s", time.ms);
  }
  std::vector<ZoneLatency> zones;
  add_zone_latencies(record, zones);
  const auto median = [&ms](const std::vector<double>& times) {
    return times.empty() ? "-" : ms(summarize(times).p50_ms) + " ms";
  };
  for (const auto& one : zones) {
    fmt::format_to(at, "zone {}: read p50 {}, write p50 {}, worst wait {} ms\n", one.zone,
                   median(one.read_ms), median(one.write_ms), ms(one.worst_wait_ms));
  }
  return out;
}

}  // namespace kvorum::lab
