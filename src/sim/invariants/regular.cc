#include "sim/invariants/regular.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>

namespace kvorum::sim {
namespace {

bool is_regular(const HistoryRecord& read, const std::vector<const HistoryRecord*>& writes) {
  std::int64_t overwritten_before = -1;
  for (const auto* write : writes) {
    if (write->ended == Ended::kOk && write->end_ns < read.start_ns) {
      overwritten_before = std::max(overwritten_before, write->start_ns);
    }
  }
  return (!read.value && overwritten_before < 0) ||
         std::ranges::any_of(writes, [&](const HistoryRecord* write) {
           return write->value == read.value && write->start_ns <= read.end_ns &&
                  (write->ended == Ended::kUnknown || write->end_ns >= overwritten_before);
         });
}

}  // namespace

std::vector<HistoryRecord> irregular_reads(const std::vector<HistoryRecord>& history) {
  std::map<std::string, std::vector<const HistoryRecord*>> writes;
  for (const auto& record : history) {
    if (record.op != HistoryOp::kGet && record.ended != Ended::kFailed) {
      writes[record.key].push_back(&record);
    }
  }
  std::vector<HistoryRecord> reads;
  for (const auto& record : history) {
    if (record.op == HistoryOp::kGet && record.ended == Ended::kOk &&
        !is_regular(record, writes[record.key])) {
      reads.push_back(record);
    }
  }
  return reads;
}

std::string describe_read(const HistoryRecord& read) {
  return fmt::format("node {} returns {:.20} for {} between {} and {} ms", read.node,
                     read.value.value_or("nothing"), read.key, read.start_ns / 1'000'000,
                     read.end_ns / 1'000'000);
}

}  // namespace kvorum::sim
