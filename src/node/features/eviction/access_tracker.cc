#include "node/features/eviction/access_tracker.h"

#include <algorithm>
#include <chrono>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/parse.h"
#include "commands/arguments.h"
#include "model/calls.h"
#include "model/cluster/meta.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/report_sender.h"

namespace kvorum::node {
namespace {

// Of one message. Reads beyond 400,000 a second are not reported.
constexpr std::size_t kMaxReportedKeys = 4096;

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

std::uint64_t AccessTracker::access_hash(PartitionId partition, ByteView key) const {
  const auto ancestor = ancestors_.find(partition);
  const auto original = ancestor == ancestors_.end() ? partition : ancestor->second;
  return checksum(key) ^ original.value() * std::uint64_t{0x9e3779b97f4a7c15};
}

void AccessTracker::configure() {
  ancestors_.clear();
  for (const auto& keyspace : cluster_.metadata.keyspaces().keyspaces) {
    if (!keyspace.former_layouts.empty()) {
      for (const auto id : partitions_of(keyspace)) {
        ancestors_[id] = ancestor_of(keyspace, id, keyspace.former_layouts.front());
      }
    }
  }
  std::erase_if(tracked_,
                [this](const auto& item) { return !limit_.pools().contains(item.first); });
  for (const auto& [id, pool] : limit_.pools()) {
    const bool by_frequency = pool->policy().order == EvictionPolicy::Order::kLfu;
    const auto* const known = tracked_pool(id);
    if (!pool->policy().tracks_access()) {
      tracked_.erase(id);
    } else if (known == nullptr || known->table.counts_uses() != by_frequency) {
      tracked_.insert_or_assign(
          id, Tracked{AccessTable(by_frequency, runtime_.random().next(), runtime_.now().mono)});
    }
  }
}

AccessTracker::Tracked* AccessTracker::tracked_pool(PoolId id) {
  const auto found = tracked_.find(id);
  return found != tracked_.end() ? &found->second : nullptr;
}

AccessTable::Access AccessTracker::find(PartitionId partition, ByteView key) const {
  return tracked_.at(limit_.pool_of(partition).id())
      .table.find(access_hash(partition, key), runtime_.now().mono);
}

void AccessTracker::on_command(PartitionId partition, Command& command, bool is_use) {
  auto* const tracked = tracked_pool(limit_.pool_of(partition).id());
  if (tracked == nullptr) {
    return;
  }
  if (cmd::spec_of(command).name == "object") {
    const auto [idle, frequency] = find(partition, command.args[1]);
    const bool asks_frequency = same_word(command.args[0], "FREQ");
    if (!asks_frequency || tracked->table.counts_uses()) {
      command.flags |= kHasAccess;
    }
    command.number2 = asks_frequency ? frequency : idle / std::chrono::seconds(1);
    return;
  }
  const bool reads = !is_write(command.op) || is_transaction(command.op) || is_script(command);
  if (!reads || !is_use) {
    return;
  }
  each_key(command, [&](ByteView key) { record_read(*tracked, partition, key); });
}

void AccessTracker::on_read(PartitionId partition, ByteView key) {
  if (auto* const tracked = tracked_pool(limit_.pool_of(partition).id())) {
    record_read(*tracked, partition, key);
  }
}

void AccessTracker::record_read(Tracked& tracked, PartitionId partition, ByteView key) {
  const auto hash = access_hash(partition, key);
  if (tracked.table.touch(hash, runtime_.now().mono) && tracked.unsent.size() < kMaxReportedKeys) {
    tracked.unsent.push_back(hash);
  }
}

void AccessTracker::on_message(const Query& /*query*/, const KeysReadReport& report) {
  if (auto* const tracked = tracked_pool(report.pool)) {
    for (const auto hash : report.hashes) {
      tracked->table.touch(hash, runtime_.now().mono);
    }
  }
}

void AccessTracker::drain() {
  const auto now = runtime_.now().mono;
  for (auto& [id, tracked] : tracked_) {
    tracked.table.expect(limit_.pools().at(id)->total().keys);
    if (tracked.unsent.empty() || now < tracked.send_at) {
      continue;
    }
    broadcast(cluster_, KeysReadReport{id, tracked.unsent});
    tracked.unsent.clear();
    tracked.send_at = now + AccessTable::kResolution;
  }
}

bool AccessTracker::observes(PartitionId partition) const {
  return is_on() && partition != kMetaPartition &&
         limit_.pool_of(partition).policy().tracks_access();
}

void AccessTracker::before_write(PartitionId partition, const Command& command, const kv::Table&) {
  auto* const tracked = tracked_pool(limit_.pool_of(partition).id());
  if (tracked == nullptr || command.op == Op::kDel) {
    return;
  }
  if (const auto access = restored_access(command, tracked->table.counts_uses())) {
    tracked->table.set(access_hash(partition, command.args[0]), *access, runtime_.now().mono);
  } else {
    each_key(command, [&](ByteView key) {
      tracked->table.touch(access_hash(partition, key), runtime_.now().mono);
    });
  }
}

}  // namespace kvorum::node
