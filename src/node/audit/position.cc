#include "node/audit/position.h"

#include "model/calls.h"
#include "model/keys.h"
#include "node/dispatch/key_spread.h"

namespace kvorum::node {
namespace {

std::optional<Unchecked> foresee_leaderless(const Keyspace& keyspace, const Command& command,
                                            const Request& request) {
  if (keyspace.conflict != Conflict::kLww) {
    return Unchecked::kConflictRule;
  }
  std::size_t keys = 0;
  each_key(command, [&keys](ByteView) { ++keys; });
  if (keys != 1) {
    return Unchecked::kSeveralKeys;
  }
  return request.kind == Request::Kind::kLeaderless ? std::nullopt
                                                    : std::optional(Unchecked::kNoPosition);
}

bool spans_partitions(const Keyspace& keyspace, const Command& command, const Request& request) {
  if (command.op == Op::kFlush && command.number != 0) {  // FLUSHALL
    return true;
  }
  if (keyspace.partitions == 1) {
    return false;
  }
  const auto spread = spread_of(keyspace, command);
  if (command.op == Op::kScan && spread) {  // a step reads only the partition of its cursor
    return keyspace.partition_of(*spread->slot) != request.receipt().partition;
  }
  return covers_everything(command.op) || !spread || spread->crosses;
}

// Any other request may leave the previous receipt in its session.
bool fills_ordered_receipt(const Command& command, const Request& request) {
  return request.kind == Request::Kind::kOrderedRead ||
         request.kind == Request::Kind::kOrderedWrite || request.is_blocking() ||
         request.is_forwarded() || command.op == Op::kWatch;
}

Unchecked why_no_stamp(const Receipt& receipt, bool is_write) {
  if (receipt.stand_ins) {
    return Unchecked::kStandIn;
  }
  if (receipt.refilling) {
    return Unchecked::kRefilling;
  }
  return !is_write && receipt.siblings == 0 ? Unchecked::kMiss : Unchecked::kNoPosition;
}

}  // namespace

bool reaches_unnamed_keys(const Command& command) {
  const auto op = command.op;
  return is_script(command) || is_transaction(op) || op == Op::kScan || op == Op::kKeys ||
         op == Op::kDbSize || op == Op::kRandomKey || op == Op::kFlush;
}

std::optional<Unchecked> foresee_unchecked(const Keyspace& keyspace, const Command& command,
                                           const Request& request) {
  if (keyspace.leaderless()) {
    return foresee_leaderless(keyspace, command, request);
  }
  if (spans_partitions(keyspace, command, request)) {
    return Unchecked::kSeveralPartitions;
  }
  return fills_ordered_receipt(command, request) ? std::nullopt
                                                 : std::optional(Unchecked::kNoPosition);
}

std::optional<Unchecked> fill_position(const Session& session, const Request& request,
                                       AuditRequest& record) {
  const auto& receipt = session.receipt;
  if (receipt.outcome == Outcome::kUnknown) {
    return Unchecked::kUnknownOutcome;
  }
  if (receipt.path == Path::kNone) {
    return Unchecked::kFailed;
  }
  record.level = receipt.met;
  record.partition = receipt.partition;
  if (record.is_leaderless) {
    const auto found = request.lww_position(session);
    record.position = found.stamp;
    record.epoch ^= found.epoch;
    record.quorum = found.quorum;
    record.replicas = found.replicas;
    return found.stamp != 0 ? std::nullopt : std::optional(why_no_stamp(receipt, record.is_write));
  }
  // A pop that timed out was never logged, but a ReadIndex round has shown its keys to be empty.
  record.is_write = record.is_write && receipt.path == Path::kLog;
  record.position = receipt.index.value();
  record.tiebreak = record.is_write ? receipt.version.position() : 0;
  return std::nullopt;
}

}  // namespace kvorum::node
