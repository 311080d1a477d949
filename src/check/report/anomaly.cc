#include "check/report/anomaly.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "check/report/page.h"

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

void append_dependency_json(const History& history, const Dependency& dependency,
                            std::string& out) {
  out += '{';
  append_member("from", transaction_name(dependency.from), out);
  append_member("to", transaction_name(dependency.to), out);
  append_member("type", to_string(dependency.kind), out);
  if (dependency.key != kAbsent) {
    append_member("key", history.texts[dependency.key], out);
  }
  append_member("why", dependency.why, out);
  fmt::format_to(std::back_inserter(out), R"("assumed":{}}})", dependency.assumed);
}

}  // namespace

void append_anomaly_json(const History& history, const Anomaly& anomaly, std::string& out) {
  out += '{';
  append_member("type", anomaly.type, out);
  out += R"("transactions":[)";
  for (std::uint32_t i = 0; i < anomaly.transactions.size(); ++i) {
    out += i == 0 ? "{" : ",{";
    append_member("name", transaction_name(i), out);
    fmt::format_to(std::back_inserter(out), R"("operations":[{}]}})",
                   fmt::join(anomaly.transactions[i], ","));
  }
  out += fmt::format(R"(],"marked":[{}],"cycles":[)", fmt::join(anomaly.marked, ","));
  for (const auto& cycle : anomaly.cycles) {
    out += &cycle == anomaly.cycles.data() ? "[" : ",[";
    for (const auto& dependency : cycle) {
      out += &dependency == cycle.data() ? "" : ",";
      append_dependency_json(history, dependency, out);
    }
    out += ']';
  }
  out += "]}";
}

}  // namespace kvorum::check
