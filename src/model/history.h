// One operation of a client as a recorder saw it: what workloads write down and `kvorum check`
// judges. docs/reference/histories.md describes the file, one JSON object a line.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "base/bytes.h"

namespace kvorum {

enum class HistoryOp : std::uint8_t {
  kGet,
  kPut,
  kDelete,
  kCas,
  kAppend,
  kIncr,
  kEnqueue,
  kDequeue
};
// Only the queue model checks these, and it checks no others.
constexpr bool is_queue_op(HistoryOp op) { return op >= HistoryOp::kEnqueue; }
const char* to_string(HistoryOp op);
std::optional<HistoryOp> parse_history_op(ByteView word);

// How an operation ended for its client ("ok": true, false, null).
enum class Ended : std::uint8_t {
  kOk,
  kFailed,   // certainly had no effect. A cas without `err`: its compare failed, which observes
  kUnknown,  // may take effect at any moment after its start, or never
};

enum class Conflict : std::uint8_t;  // model/keyspaces/keyspace.h

// What the quorum model needs to know about an operation.
struct QuorumRecord {
  std::uint8_t n = 0;         // replicas of the key; 0: nothing is recorded
  std::uint8_t replicas = 0;  // W of a write, R of a read; 0: none is guaranteed to be a replica
  Conflict conflict = {};
  // From this time on, the store is allowed to have lost the write.
  std::int64_t lost_ns = std::numeric_limits<std::int64_t>::max();
};

struct HistoryRecord {
  std::uint32_t client = 0;
  HistoryOp op = HistoryOp::kGet;
  Ended ended = Ended::kOk;
  bool final = false;  // a read after everything had come to rest
  std::string key;
  std::optional<std::string> value;   // written, or read (get, incr: the result); empty: absent
  std::optional<std::string> expect;  // of a cas; empty: absent
  std::int64_t by = 1;                // of an incr
  std::int64_t start_ns = 0;
  std::int64_t end_ns = 0;               // meaningless when unknown
  std::string err;                       // with kFailed: it never ran, and observes nothing
  std::string level;                     // empty: not recorded
  std::uint32_t node = 0;                // 0: not recorded
  std::optional<std::uint64_t> seq;      // of its client, rising
  std::optional<std::uint64_t> version;  // of the row read or written, as the store said
  std::optional<std::uint64_t> exec;     // a transaction of its client that it is a part of
  QuorumRecord quorum;
};

// Appends the record's line, with its newline.
void append_json(const HistoryRecord& record, std::string& out);

}  // namespace kvorum
