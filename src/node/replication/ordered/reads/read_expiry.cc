// How an OrderedRead waits for the entry that expires its keys.
#include <chrono>
#include <optional>

#include "base/mutant.h"
#include "node/replication/ordered/reads/read.h"

namespace kvorum::node {

std::optional<WallMs> OrderedRead::expiry_horizon(const Partition& one) const {
  const auto& met = terms_.met;
  const auto bound_ms = met.kind == LevelKind::kBounded ? std::int64_t{met.bound_ms} : 0;
  if ((!is_linearizable(met) && bound_ms <= 0) || KVORUM_MUTANT(kReadExpired)) {
    return std::nullopt;
  }
  return WallMs(one.group().latest_time(deps_.runtime.now().mono).value() - bound_ms);
}

bool OrderedRead::sees_expired(const Command& command) const {
  const auto horizon = expiry_horizon(target_);
  return horizon && target_.machine().reads_due(command, *horizon);
}

// Each partition is checked against one fixed time, so that a stream of expiries cannot starve it.
bool OrderedRead::await_due_keys(const Session& session) {
  if (expiry_ == Expiry::kDone || behind_write_) {
    return true;
  }
  for (const auto count = everywhere() ? scope_.all().size() : 1; expired_partitions_ < count;
       ++expired_partitions_) {
    auto& one = everywhere() ? *scope_.all()[expired_partitions_] : target_;
    const auto horizon = expiry_ == Expiry::kAwaited ? horizon_ : expiry_horizon(one);
    if (horizon && !await_due_keys_in(one, *horizon, session.id)) {
      expiry_ = Expiry::kAwaited;
      horizon_ = *horizon;
      return false;
    }
    expiry_ = Expiry::kUnchecked;
  }
  expiry_ = Expiry::kDone;
  return true;
}

bool OrderedRead::await_due_keys_in(Partition& one, WallMs horizon, ConnId conn) {
  if (const auto first = one.machine().next_deadline(); !first || *first > horizon) {
    return true;
  }
  if (!one.worker().await_unlocked(conn)) {
    return false;
  }
  if (!one.machine().reads_due(command(), horizon)) {
    return true;
  }
  // An idle leader proposes the entry, and announces its commit, only with its next heartbeats.
  if (one.raft().role() == raft::Role::kLeader) {
    one.read_index().wait_applied(one.machine().applied().next(), conn);
    one.wake();
  } else {
    one.read_index().request(conn, deps_.runtime.now().mono);
  }
  return false;
}

}  // namespace kvorum::node
