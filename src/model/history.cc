#include "model/history.h"

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <iterator>

#include "model/keyspaces/keyspace.h"
#include "text/json_writer.h"

namespace kvorum {
namespace {

constexpr std::array<const char*, 8> kOps = {"get",    "put",  "delete",  "cas",
                                             "append", "incr", "enqueue", "dequeue"};

void append_optional(ByteView name, const std::optional<std::string>& value, std::string& out) {
  out += name;
  if (value) {
    append_json_string(*value, out);
  } else {
    out += "null";
  }
}

void append_quorum(const HistoryRecord& record, std::string& out) {
  const auto at = std::back_inserter(out);
  const auto& quorum = record.quorum;
  fmt::format_to(at, R"(,"quorum":{{"n":{},"{}":{})", quorum.n,
                 record.op == HistoryOp::kGet ? 'r' : 'w', quorum.replicas);
  if (quorum.conflict != Conflict::kLww) {
    fmt::format_to(at, R"(,"conflict":"{}")", to_string(quorum.conflict));
  }
  if (quorum.lost_ns != QuorumRecord().lost_ns) {
    fmt::format_to(at, R"(,"lost_ns":{})", quorum.lost_ns);
  }
  out += '}';
}

}  // namespace

const char* to_string(HistoryOp op) { return kOps.at(static_cast<std::size_t>(op)); }

std::optional<HistoryOp> parse_history_op(ByteView word) {
  for (std::size_t i = 0; i < kOps.size(); ++i) {
    if (word == kOps.at(i)) {
      return static_cast<HistoryOp>(i);
    }
  }
  return std::nullopt;
}

void append_json(const HistoryRecord& record, std::string& out) {
  const auto at = std::back_inserter(out);
  fmt::format_to(at, R"({{"client":{},"op":"{}","key":)", record.client, to_string(record.op));
  append_json_string(record.key, out);
  if (record.op != HistoryOp::kDelete) {
    append_optional(R"(,"value":)", record.value, out);
  }
  if (record.op == HistoryOp::kCas) {
    append_optional(R"(,"expect":)", record.expect, out);
  }
  if (record.op == HistoryOp::kIncr) {
    fmt::format_to(at, R"(,"by":{})", record.by);
  }
  const bool unknown = record.ended == Ended::kUnknown;
  fmt::format_to(at, R"(,"ok":{},"start_ns":{},"end_ns":{})",
                 unknown                      ? "null"
                 : record.ended == Ended::kOk ? "true"
                                              : "false",
                 record.start_ns, unknown ? "null" : fmt::to_string(record.end_ns));
  if (!record.err.empty()) {
    out += R"(,"err":)";
    append_json_string(record.err, out);
  }
  if (record.final) {
    out += R"(,"final":true)";
  }
  if (!record.level.empty()) {
    out += R"(,"level":)";
    append_json_string(record.level, out);
  }
  if (record.node != 0) {
    fmt::format_to(at, R"(,"node":{})", record.node);
  }
  if (record.seq) {
    fmt::format_to(at, R"(,"seq":{})", *record.seq);
  }
  if (record.version) {
    fmt::format_to(at, R"(,"version":{})", *record.version);
  }
  if (record.exec) {
    fmt::format_to(at, R"(,"exec":{})", *record.exec);
  }
  if (record.quorum.n != 0) {
    append_quorum(record, out);
  }
  out += "}\n";
}

}  // namespace kvorum
