#include "node/reporting/audit/position.h"

#include "model/calls.h"
#include "model/keys.h"
#include "node/dispatch/key_spread.h"
#include "node/features/forwarding/forwarded_request.h"

namespace kvorum::node {
namespace {

std::optional<Unchecked> foresee_leaderless(const Keyspace& keyspace, const Command& command,
                                            const Request& request) {
  if (keyspace.conflict != Conflict::kLww && keyspace.conflict != Conflict::kMerge) {
    return Unchecked::kConflictRule;
  }
  std::size_t keys = 0;
  each_key(command, [&keys](ByteView) { ++keys; });
  if (keys == 0) {
    return Unchecked::kSeveralKeys;
  }
  return request.kind == Request::Kind::kLeaderless ? std::nullopt
                                                    : std::optional(Unchecked::kNoPosition);
}

// Null unless the request has a call for each partition of its keys.
const ForwardedRequest* as_divided(const Request& request) {
  const auto* const forwarded = request.kind == Request::Kind::kForwarded
                                    ? static_cast<const ForwardedRequest*>(&request)
                                    : nullptr;
  return forwarded != nullptr && forwarded->is_divided_by_keys() ? forwarded : nullptr;
}

std::optional<Unchecked> why_not_served(const Receipt& receipt) {
  if (receipt.outcome == Outcome::kUnknown) {
    return Unchecked::kUnknownOutcome;
  }
  return receipt.path == Path::kNone ? std::optional(Unchecked::kFailed) : std::nullopt;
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
         op == Op::kRange || op == Op::kDbSize || op == Op::kRandomKey || op == Op::kFlush;
}

std::optional<Unchecked> foresee_unchecked(const Keyspace& keyspace, const Command& command,
                                           const Request& request) {
  if (keyspace.leaderless()) {
    return foresee_leaderless(keyspace, command, request);
  }
  const bool has_parts = as_divided(request) != nullptr && command.op != Op::kWatch;
  if (!has_parts && spans_partitions(keyspace, command, request)) {
    return Unchecked::kSeveralPartitions;
  }
  return fills_ordered_receipt(command, request) ? std::nullopt
                                                 : std::optional(Unchecked::kNoPosition);
}

std::optional<Unchecked> fill_position(const Session& session, const Request& request,
                                       PartitionId of_key, AuditRequest& record) {
  const auto& receipt = session.receipt;
  if (const auto reason = why_not_served(receipt)) {
    return reason;
  }
  record.level = receipt.met;
  record.partition = receipt.partition;
  if (const auto* const divided = as_divided(request)) {
    const auto* const result = divided->result_in(of_key);
    if (result == nullptr || result->path == Path::kNone) {
      return Unchecked::kNoPosition;
    }
    record.partition = of_key;
    record.position = result->index;
    record.tiebreak = record.is_write ? result->logged_at().position() : 0;
    return std::nullopt;
  }
  // A pop that timed out was never logged, but a ReadIndex round has shown its keys to be empty.
  record.is_write = record.is_write && receipt.path == Path::kLog;
  record.position = receipt.index.value();
  record.tiebreak = record.is_write ? receipt.position : 0;
  return std::nullopt;
}

std::optional<Unchecked> fill_version(const Receipt& receipt, FollowedKey& key,
                                      AuditRequest& record) {
  if (const auto reason = why_not_served(receipt)) {
    return reason;
  }
  auto& version = key.version;
  if (!version || (version->is_write && version->position.stamp == 0 && !record.is_merged)) {
    return why_no_stamp(receipt, true);
  }
  const auto& position = version->position;
  record.is_write = version->is_write;
  record.level = version->level;
  record.partition = key.partition;
  record.position = position.stamp;
  record.epoch ^= position.epoch;
  record.quorum = position.quorum;
  record.replicas = position.replicas;
  record.is_miss = position.stamp == 0 && !record.is_merged;
  record.is_synced = record.is_write && receipt.durable;
  record.lifetime_ms = version->lifetime_ms;
  record.dots = std::move(version->dots);
  return std::nullopt;
}

}  // namespace kvorum::node
