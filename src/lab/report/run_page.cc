#include "lab/report/run_page.h"

#include <fmt/format.h>

#include <string_view>

#include "check/report/page.h"
#include "lab/analysis/latency.h"
#include "lab/analysis/read_age.h"
#include "lab/applications/application.h"
#include "lab/applications/invariant.h"
#include "lab/report/diagram_data.h"
#include "lab/run_page_html.h"
#include "lab/runner/client_sessions.h"
#include "text/json_writer.h"

namespace kvorum::lab {
namespace {

constexpr std::size_t kMaxOperations = 10'000;  // that a page holds

std::string about(const RunRecord& record) {
  const auto& scenario = record.scenario;
  const auto what =
      record.system.empty() ? describe_level(scenario) : record.system + ", which has no levels";
  return fmt::format("{}, {} node{}, {}, took {:.1f} ms", what, scenario.nodes,
                     scenario.nodes == 1 ? "" : "s",
                     record.simulated ? fmt::format("simulated with seed {}", record.seed)
                                      : std::string("real processes"),
                     static_cast<double>(record.took_ns) / 1e6);
}

void write_invariant(const RunRecord& record, JsonWriter& json) {
  const auto result = check_invariant(record);
  if (!result) {
    return;
  }
  json.key("invariant").begin_object();
  json.member("rule", std::string(application_of(record.scenario)->invariant));
  json.member("state", std::string(to_string(result->state()))).member("text", result->describe());
  json.key("examples").begin_array();
  for (const auto& finding : result->findings) {
    for (const auto& example : finding.examples) {
      json.value(example);
    }
  }
  json.end_array().end_object();
}

void write_expected(const RunRecord& record, JsonWriter& json) {
  json.key("expected").begin_array();
  for (const auto& expected : record.expected) {
    json.array(expected.text, expected.undecided ? 2 : expected.met ? 0 : 1, expected.why);
  }
  json.end_array();
}

void write_latencies(const RunRecord& record, JsonWriter& json) {
  json.key("latency").begin_array();
  for (const auto& row : latencies(record)) {
    json.array(row.level, to_string(row.op), row.count, row.mean_ms, row.p50_ms, row.p99_ms);
  }
  json.end_array();
}

void write_faults(const RunRecord& record, std::int64_t base_ns, JsonWriter& json) {
  json.key("faults").begin_array();
  for (const auto& fault : record.faults) {
    json.begin_object().member("from", fault.from_ns - base_ns).member("to", fault.to_ns - base_ns);
    json.key("nodes").begin_array();
    for (const auto& node : fault.nodes) {
      json.value(node.value());
    }
    json.end_array().member("text", fault.text).end_object();
  }
  json.end_array();
}

// What each node held, and when it led.
void write_nodes(const RunRecord& record, std::int64_t base_ns, JsonWriter& json) {
  json.key("held").begin_array();
  for (const auto& one : record.holdings) {
    json.array(one.node.value(), one.from_ns - base_ns, check::shown(one.key),
               one.value ? std::optional(check::shown(*one.value)) : std::nullopt);
  }
  json.end_array().key("led").begin_array();
  for (const auto& one : record.leadings) {
    json.array(one.node.value(), one.term, one.from_ns - base_ns, one.to_ns - base_ns);
  }
  json.end_array();
}

// What run_page.js calls a source: the write's place, or one of these.
std::optional<std::int64_t> source_of(const ReadAge& age, const check::PageData& data) {
  if (age.source == Source::kInitial) {
    return -1;
  }
  if (age.source == Source::kNobody) {
    return -2;
  }
  const auto place = age.source == Source::kMerged ? std::nullopt : data.place(age.write);
  return place ? std::optional(static_cast<std::int64_t>(*place)) : std::nullopt;
}

void write_ages(const check::History& history, const check::PageData& data, JsonWriter& json) {
  const auto ages = read_ages(history);
  json.key("ages").begin_array();
  for (const auto operation : data.operations()) {
    if (const auto& age = ages[operation]) {
      json.array(source_of(*age, data), age->newer, age->outdated_ns);
    } else {
      json.null();
    }
  }
  json.end_array();
}

}  // namespace

std::string run_page(const check::History& history, const RunRecord& record) {
  const check::PageData data(history, record.verdict, kMaxOperations);
  std::string out;
  JsonWriter json(out);
  json.begin_object()
      .member("name", record.scenario.name)
      .member("teaches", record.scenario.teaches);
  json.member("about", about(record)).member("nodes", record.scenario.nodes);
  write_invariant(record, json);
  write_expected(record, json);
  write_latencies(record, json);
  write_faults(record, data.base_ns(), json);
  write_nodes(record, data.base_ns(), json);
  write_ages(history, data, json);
  append_diagram(record, kMaxDiagramRows, json.key("diagram").next());
  data.append(json.next());
  json.end_object();
  return check::filled(kRunPage, out);
}

}  // namespace kvorum::lab
