#include "app/common/shell/history_operation.h"

#include <cstdint>
#include <limits>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app {

std::optional<HistoryRecord> history_operation(std::span<const ByteView> args) {
  const auto is = [args](ByteView name, std::size_t size) {
    return args.size() == size && same_word(args[0], name);
  };
  const auto is_set_with = [&](ByteView flag) { return is("SET", 4) && same_word(args[3], flag); };
  HistoryRecord operation;
  if (is("GET", 2)) {
    operation.op = HistoryOp::kGet;
  } else if (is("DEL", 2) || is("UNLINK", 2)) {
    operation.op = HistoryOp::kDelete;
  } else if (is("SET", 3) || is_set_with("XX") || is("APPEND", 3)) {
    operation.op = is("APPEND", 3) ? HistoryOp::kAppend : HistoryOp::kPut;
    operation.value = args[2];
  } else if (is("SETNX", 3) || is_set_with("NX")) {
    operation.op = HistoryOp::kCas;
    operation.value = args[2];
  } else if (is("KV.CAS", 4)) {
    operation.op = HistoryOp::kCas;
    operation.expect = args[2];
    operation.value = args[3];
  } else if (is("INCR", 2) || is("DECR", 2) || is("INCRBY", 3) || is("DECRBY", 3)) {
    const auto by = parse_number<std::int64_t>(args.size() == 3 ? args[2] : "1");
    if (!by || *by == std::numeric_limits<std::int64_t>::min()) {
      return std::nullopt;
    }
    operation.op = HistoryOp::kIncr;
    operation.by = lower(args[0]).starts_with("incr") ? *by : -*by;
  } else {
    return std::nullopt;
  }
  operation.key = args[1];
  return operation;
}

}  // namespace kvorum::app
