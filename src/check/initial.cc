#include "check/initial.h"

#include <algorithm>

namespace kvorum::check {
namespace {

bool explains(const Operation& write, const Operation& read, Text value) {
  return write.key == read.key && write.may_write() &&
         (write.value == value || write.end_ns < read.start_ns);
}

}  // namespace

std::optional<std::pair<Text, Text>> unstated_initial(const History& history,
                                                      const Verdict& violation) {
  if (!violation.anomaly.type.empty() && violation.anomaly.type != kGarbageRead) {
    return std::nullopt;
  }
  for (const auto i : violation.core) {
    const auto& read = history.operations[i];
    const auto value = read.op == HistoryOp::kGet ? read.value : read.expect;
    const bool saw_it = read.ended == Ended::kOk && value != kAbsent;
    if (saw_it && !history.initial.contains(read.key) &&
        std::none_of(history.operations.begin(), history.operations.end(),
                     [&](const Operation& write) { return explains(write, read, value); })) {
      return std::pair(read.key, value);
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::check
