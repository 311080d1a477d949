// The parts of LeaderlessOperation that run only for the requests that an audit has sampled.
#include <algorithm>
#include <boost/unordered/unordered_flat_set.hpp>
#include <limits>

#include "base/checksum.h"
#include "base/codec.h"
#include "node/replication/leaderless/key_parts.h"
#include "node/replication/leaderless/operation.h"

namespace kvorum::node {
namespace {

AuditDot audit_dot(const ReplicaId& replica, std::uint64_t counter) {
  Bytes id;
  put_fixed(id, replica.node.value());
  put_fixed(id, replica.incarnation.value());
  return {checksum(id), counter};
}

std::int32_t remaining_lifetime_ms(const dynamo::Sibling& version, WallMs now) {
  if (version.gone(now)) {
    return 0;
  }
  constexpr std::int64_t kLongest = std::numeric_limits<std::int32_t>::max();
  return static_cast<std::int32_t>(
      version.deadline ? std::min<std::int64_t>(version.deadline->value() - now.value(), kLongest)
                       : -1);
}

}  // namespace

// The order is that of CoreRequests::begin(), in which the last use of a repeated key counts.
void LeaderlessOperation::locate_followed_keys(const Command& command) {
  std::vector<std::pair<ByteView, std::size_t>> keys;  // with their positions
  if (blocks_ != nullptr) {
    for (const auto& block : blocks_->blocks()) {
      keys.emplace_back(block.key, block.position);
    }
  } else {
    each_key_part(command,
                  [&keys](ByteView key, const Command&) { keys.emplace_back(key, keys.size()); });
  }
  boost::unordered_flat_set<ByteView> distinct;
  for (auto key = keys.rbegin(); key != keys.rend(); ++key) {
    if (auto* const followed =
            distinct.insert(key->first).second ? followed_->find(key->first) : nullptr) {
      followed->result = distinct.size() - 1;
      followed->position = key->second;
    }
  }
}

void LeaderlessOperation::note_versions(const Session& session,
                                        std::span<const dynamo::Result> results) {
  for (auto& key : followed_->keys) {
    // A request that replies at once has one key, and has not located it.
    const auto from_end = followed_->keys.size() == 1 ? key.result.value_or(0) : key.result;
    if (from_end && *from_end < results.size()) {
      const auto& result = results[results.size() - 1 - *from_end];
      if (result.ended == dynamo::Ended::kDone && !result.stand_ins && !result.refilling) {
        note_version(session, result.row, result.dot, key);
      }
    }
  }
}

void LeaderlessOperation::note_version(const Session& session, const dynamo::Row& row,
                                       const Dot& written, FollowedKey& key) const {
  const auto& terms = mixed_ != nullptr ? mixed_->levels[mixed_->of_key[key.position]] : terms_;
  // A script or transaction may only have read this key.
  const bool is_write = writes() && (blocks_ == nullptr || written.counter != 0);
  const auto position = position_in(session, key.partition, terms, is_write);
  if (position.replicas == 0) {
    return;
  }
  auto& version = key.version.emplace(FollowedKey::Version{terms.met, position, is_write});
  if (row.siblings.empty()) {
    return;
  }
  const auto& winner = row.siblings.front();
  version.lifetime_ms = is_write ? remaining_lifetime_ms(winner, deps_.clock.now().wall) : -1;
  if (!terms_.merges) {
    version.position.stamp = winner.stamp.packed;
    version.dots.push_back(audit_dot(winner.dot.replica, winner.dot.counter));
    for (const auto& seen : row.context.seen()) {
      if (Dot{seen.replica, seen.counter} != winner.dot) {
        version.dots.push_back(audit_dot(seen.replica, seen.counter));
      }
    }
  } else if (!is_write) {
    for (const auto& seen : row.context.seen()) {
      version.dots.push_back(audit_dot(seen.replica, seen.counter));
    }
  } else if (written.counter != 0) {
    version.dots.push_back(audit_dot(written.replica, written.counter));
  }
}

}  // namespace kvorum::node
