// The CPU time that loading and checking 100,000 transactions takes, from Jepsen's EDN format. A
// simulated store runs them for 40 clients, and 2 % have an unknown outcome.
//
// usage: check_transactions_bench [PART OF A CASE'S NAME]
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <map>
#include <span>
#include <string>

#include "check/input/load.h"
#include "check/isolation/test_store.h"
#include "check/judge.h"

namespace kvorum::check {
namespace {

struct Case {
  const char* name = "";
  bool registers = false;
  bool snapshots = false;
};

constexpr Case kCases[] = {
    {"list-append, strictly serializable store"},
    {"list-append, snapshot isolation store", false, true},
    {"rw-register, strictly serializable store", true},
    {"rw-register, snapshot isolation store", true, true},
};

std::string event(std::span<const HistoryRecord> operations, bool invoke, bool registers) {
  const auto& first = operations.front();
  const bool ok = !invoke && first.ended == Ended::kOk;
  std::string steps;
  for (const auto& op : operations) {
    const bool read = op.op == HistoryOp::kGet;
    auto value = read && !ok ? "nil" : op.value.value_or("nil");
    if (read && !registers && value != "nil") {
      value = fmt::format("[{}]", value);  // EDN treats commas as spaces
    }
    const auto* write = registers ? "w" : "append";
    steps += fmt::format("[:{} {} {}]", read ? "r" : write, op.key, value);
  }
  const auto* failure = first.ended == Ended::kFailed ? "fail" : "info";
  const auto* completion = ok ? "ok" : failure;
  return fmt::format("{{:process {} :type :{} :f :txn :time {} :value [{}]}}\n", first.client,
                     invoke ? "invoke" : completion, invoke ? first.start_ns : first.end_ns, steps);
}

std::string edn_history(const Case& one) {
  const auto records = isolation::simulate({.transactions = 100'000,
                                            .clients = 40,
                                            .keys = one.snapshots ? 100U : 10U,
                                            .registers = one.registers,
                                            .snapshots = one.snapshots,
                                            .unknown_percent = 2},
                                           1);
  std::multimap<std::int64_t, std::string> events;
  for (auto begin = records.begin(); begin != records.end();) {
    const auto end = std::find_if(begin, records.end(),
                                  [&](const auto& record) { return record.exec != begin->exec; });
    events.emplace(begin->start_ns, event({begin, end}, true, one.registers));
    events.emplace(begin->end_ns, event({begin, end}, false, one.registers));
    begin = end;
  }
  std::string text;
  for (const auto& [time, line] : events) {
    text += line;
  }
  return text;
}

double cpu_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

void measure(const Case& one) {
  const auto text = edn_history(one);
  auto start = cpu_seconds();
  const auto history = load_text(text, one.name).value();
  fmt::print("| {} | {:.2f} s |", one.name, cpu_seconds() - start);
  for (const auto kind :
       {ModelKind::kStrictSerializable, ModelKind::kSerializable, ModelKind::kSnapshotIsolation}) {
    start = cpu_seconds();
    const auto verdict =
        judge_recording(history, {kind, 0}, {std::chrono::seconds(60), std::size_t{4} << 30});
    fmt::print(" {}, {:.2f} s |", to_string(verdict.answer), cpu_seconds() - start);
    std::fflush(stdout);
  }
  fmt::print("\n");
}

}  // namespace
}  // namespace kvorum::check

int main(int argc, char** argv) {
  const std::string part = argc > 1 ? argv[1] : "";
  fmt::print("| history | loading | strict-serializable | serializable | snapshot-isolation |\n");
  fmt::print("|---|---|---|---|---|\n");
  for (const auto& one : kvorum::check::kCases) {
    if (std::string(one.name).find(part) != std::string::npos) {
      kvorum::check::measure(one);
    }
  }
}
