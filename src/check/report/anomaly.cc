#include "check/report/anomaly.h"

#include <fmt/format.h>

#include <algorithm>

#include "check/report/page.h"
#include "text/json_writer.h"

namespace kvorum::check {

std::string transaction_heading(const History& history,
                                const std::vector<std::uint32_t>& operations) {
  const auto& first = history.operations[operations.front()];
  auto out = fmt::format("{} [{}, {}]", who_asked(history, first),
                         time_text(history, first.start_ns), time_text(history, first.end_ns));
  if (first.ended != Ended::kOk) {
    out += first.ended == Ended::kUnknown ? " outcome unknown" : " failed";
  }
  return first.line == 0 ? out : fmt::format("{}   line {}", out, first.line);
}

std::string transaction_body(const History& history, const std::vector<std::uint32_t>& operations,
                             const std::vector<std::uint32_t>& marked) {
  constexpr std::size_t kMaxUnmarked = 2;
  constexpr std::size_t kMaxUnabridged = 10;
  const auto is_marked = [&marked](auto i) { return std::ranges::binary_search(marked, i); };
  const bool marks =
      operations.size() > kMaxUnmarked && !std::ranges::all_of(operations, is_marked);
  std::string out;
  for (auto at = operations.begin(); at != operations.end();) {
    out += out.empty() ? "" : "; ";
    if (const auto next = std::find_if(at, operations.end(), is_marked);
        operations.size() > kMaxUnabridged && next - at > 1) {
      out += fmt::format("({} other operations)", next - at);
      at = next;
      continue;
    }
    const auto& op = history.operations[*at];
    const auto text = op.is_write() || op.observes() ? describe_action(history, op)
                                                     : "get " + shown(history.texts[op.key]);
    out += marks && is_marked(*at) ? ">>" + text + "<<" : text;
    ++at;
  }
  return out;
}

std::string cycle_outline(const std::vector<Dependency>& cycle) {
  auto out = transaction_name(cycle.front().from);
  for (const auto& dependency : cycle) {
    out += fmt::format(" -{}-> {}", to_string(dependency.kind), transaction_name(dependency.to));
  }
  return out;
}

namespace {

void write_dependency(const History& history, const Dependency& dependency, JsonWriter& json) {
  json.begin_object().member("from", transaction_name(dependency.from));
  json.member("to", transaction_name(dependency.to)).member("type", to_string(dependency.kind));
  if (dependency.key != kAbsent) {
    json.member("key", history.texts[dependency.key]);
  }
  json.member("why", dependency.why).member("assumed", dependency.assumed).end_object();
}

}  // namespace

void append_anomaly_json(const History& history, const Anomaly& anomaly, std::string& out) {
  JsonWriter json(out);
  json.begin_object().member("type", anomaly.type).key("transactions").begin_array();
  for (std::uint32_t i = 0; i < anomaly.transactions.size(); ++i) {
    json.begin_object().member("name", transaction_name(i));
    json.key("operations").array_of(anomaly.transactions[i]).end_object();
  }
  json.end_array().key("marked").array_of(anomaly.marked).key("cycles").begin_array();
  for (const auto& cycle : anomaly.cycles) {
    json.begin_array();
    for (const auto& dependency : cycle) {
      write_dependency(history, dependency, json);
    }
    json.end_array();
  }
  json.end_array().end_object();
}

}  // namespace kvorum::check
