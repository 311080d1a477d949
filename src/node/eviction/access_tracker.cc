#include "node/eviction/access_tracker.h"

#include <algorithm>
#include <chrono>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/codec.h"
#include "base/parse.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/meta.h"
#include "model/peer_command.h"
#include "node/commands/arguments.h"

namespace kvorum::node {
namespace {

// Of one message. Reads beyond 400,000 a second are not reported.
constexpr std::size_t kMaxReportBytes = 4096 * sizeof(std::uint64_t);

std::uint64_t access_hash(PartitionId partition, ByteView key) {
  return checksum(key) ^ partition.value() * std::uint64_t{0x9e3779b97f4a7c15};
}

// What RESTORE says about its key: FREQ counts only under LFU, and IDLETIME only under LRU.
std::optional<AccessTable::Access> restored_access(const Command& command, bool by_frequency) {
  if (command.op != Op::kCall || command.number != static_cast<std::int64_t>(Call::restore)) {
    return std::nullopt;
  }
  std::optional<std::uint64_t> number;
  for (std::size_t i = 3; i + 1 < command.args.size(); ++i) {
    if (same_word(command.args[i], by_frequency ? "FREQ" : "IDLETIME")) {
      number = parse_number<std::uint64_t>(command.args[i + 1]);
    }
  }
  if (!number) {
    return std::nullopt;
  }
  if (by_frequency) {
    return AccessTable::Access{Duration(), static_cast<std::uint8_t>(*number)};
  }
  const auto seconds = std::min<std::uint64_t>(*number, AccessTable::kMaxIdle / 1s);
  return AccessTable::Access{static_cast<std::int64_t>(seconds) * 1s, 0};
}

}  // namespace

void AccessTracker::configure(const EvictionPolicy& policy) {
  const bool by_frequency = policy.order == EvictionPolicy::Order::kLfu;
  if (!policy.tracks_access()) {
    table_.reset();
  } else if (!table_ || table_->counts_uses() != by_frequency) {
    table_.emplace(by_frequency, runtime_.random().next(), runtime_.now().mono);
  }
}

AccessTable::Access AccessTracker::find(PartitionId partition, ByteView key) const {
  return table_->find(access_hash(partition, key), runtime_.now().mono);
}

void AccessTracker::on_command(PartitionId partition, Command& command, bool is_use) {
  if (cmd::spec_of(command).name == "object") {
    const auto [idle, frequency] = find(partition, command.args[1]);
    const bool asks_frequency = same_word(command.args[0], "FREQ");
    if (!asks_frequency || table_->counts_uses()) {
      command.flags |= kHasAccess;
    }
    command.number2 = asks_frequency ? frequency : idle / std::chrono::seconds(1);
    return;
  }
  const bool reads = !is_write(command.op) || is_transaction(command.op) || is_script(command);
  if (!reads || !is_use) {
    return;
  }
  each_key(command, [&](ByteView key) {
    const auto hash = access_hash(partition, key);
    if (table_->touch(hash, runtime_.now().mono) && unsent_.size() < kMaxReportBytes) {
      put_fixed(unsent_, hash);
    }
  });
}

bool AccessTracker::on_query(const Query& query) {
  const auto command = PeerCommand::decode(PeerOp::kKeysRead, query.command);
  if (table_ && command && command->args.size() == 1) {
    for (Reader hashes(command->args[0]); hashes.rest().size() >= sizeof(std::uint64_t);) {
      table_->touch(hashes.fixed<std::uint64_t>(), runtime_.now().mono);
    }
  }
  return true;
}

void AccessTracker::drain() {
  const auto now = runtime_.now().mono;
  if (unsent_.empty() || now < send_at_) {
    return;
  }
  const auto report = PeerCommand{.op = PeerOp::kKeysRead, .args = {unsent_}}.encode();
  for (const auto node : cluster_.membership.connected_nodes()) {
    cluster_.queries.tell({runtime_.self(), node, 0, KeyspaceId(), {}, report});
  }
  unsent_.clear();
  send_at_ = now + AccessTable::kResolution;
}

bool AccessTracker::observes(PartitionId partition) const {
  return is_on() && partition != kMetaPartition;
}

void AccessTracker::before_write(PartitionId partition, const Command& command, const kv::Table&) {
  if (!table_ || command.op == Op::kDel) {
    return;
  }
  if (const auto access = restored_access(command, table_->counts_uses())) {
    table_->set(access_hash(partition, command.args[0]), *access, runtime_.now().mono);
  } else {
    each_key(command, [&](ByteView key) {
      table_->touch(access_hash(partition, key), runtime_.now().mono);
    });
  }
}

}  // namespace kvorum::node
