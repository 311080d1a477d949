#include "model/history_csv.h"

#include <fmt/format.h>

#include "base/percent.h"

namespace kvorum {
namespace {

std::string csv_value_cells(const HistoryRecord& record, bool is_response) {
  if (record.op == HistoryOp::kIncr && !is_response) {
    return fmt::to_string(record.by);
  }
  const bool has_value = record.op != HistoryOp::kDelete &&
                         (record.op != HistoryOp::kGet || is_response) && record.value;
  auto value = has_value ? log_field(*record.value) : std::string();
  if (record.op != HistoryOp::kCas) {
    return value;
  }
  const auto expect = record.expect ? log_field(*record.expect) : std::string();
  return is_response && record.ended == Ended::kFailed ? "," : value + ',' + expect;
}

}  // namespace

std::string csv_row(std::string_view session, const HistoryRecord& record, std::int64_t unix_ms,
                    bool is_response) {
  return fmt::format("{},{},{},{},{},{},{}", session, record.client, to_string(record.op),
                     log_field(record.key), unix_ms, is_response ? "resp" : "req",
                     csv_value_cells(record, is_response));
}

}  // namespace kvorum
