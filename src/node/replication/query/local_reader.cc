#include "node/replication/query/local_reader.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "base/codec.h"
#include "kv/base/kept_reply.h"
#include "kv/machine/machine.h"
#include "node/replication/leaderless/leaderless_reply.h"
#include "node/replication/leaderless/merge_replies.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

bool LocalReader::holds(const Keyspace& keyspace, PartitionId partition) const {
  if (keyspace.leaderless()) {
    return leaderless_.core().has_data(partition);
  }
  // An arriving replica may still be empty.
  const auto* replica = partitions_.find(partition);
  return replica != nullptr &&
         (replica->follows_log() || replica->raft().role() == raft::Role::kLeader);
}

Result<void> LocalReader::check_held(const Keyspace& keyspace,
                                     const std::vector<PartitionId>& partitions) const {
  for (const auto partition : partitions) {
    if (!holds(keyspace, partition)) {
      return fail(ErrorCode::kStale, "partition {} moved while it was read; repeat the command",
                  partition.value());
    }
  }
  return {};
}

Result<void> LocalReader::check_size(PartitionId id, const Command& search) const {
  const auto* partition = partitions_.find(id);
  const auto limit = runtime_.options().kv.command_memory_bytes;
  if (partition != nullptr && partition->machine().exceeds(search, limit)) {
    return std::unexpected(kv::over_memory_limit(limit));
  }
  return {};
}

bool LocalReader::fetch_value(PartitionId id, const Command& search, ConnId conn) {
  auto* partition = partitions_.find(id);
  return partition != nullptr
             ? partition->worker().await_unlocked(conn) &&
                   (!check_size(id, search) || partition->cold().fetch_values(search, conn))
             : leaderless_.fetch_values(id, search.args[0], conn);
}

void LocalReader::on_fetched(FetchDone done) {
  if (auto* partition = partitions_.find(done.job.partition)) {
    return partition->fetched(std::move(done));
  }
  std::vector<ConnId> woken;
  const bool whole = leaderless_.fetched(done, clock_.now(), woken);
  for (const auto conn : woken) {
    runtime_.wake(conn);
  }
  if (!whole) {
    runtime_.stop(
        fmt::format("disk: a record of partition {} is corrupt: it differs from what was written",
                    done.job.partition.value()));
  }
}

void LocalReader::read(const Keyspace& keyspace, const std::vector<PartitionId>& partitions,
                       const Command& command, ReplyWriter& reply) {
  if (!keyspace.leaderless()) {
    const auto* partition = partitions_.find(partitions.front());
    if (partition == nullptr) {
      return reply.array(0);
    }
    partition->machine().read(command, {partition->clock().at(runtime_.now().mono)}, reply);
    return;
  }
  const auto& core = leaderless_.core();
  if (command.op == Op::kDigest) {
    return reply_digest(core, partitions, reply);
  }
  if (command.op != Op::kSearch) {
    return read_rows(core, keyspace, command, clock_.now().wall, clock_.offset(), reply);
  }
  const auto& table = *core.table(partitions.front());
  const auto* row = table.find(command.args[0]);
  if (row != nullptr && keyspace.conflict == Conflict::kMerge) {
    reply_merge_record(table, command.args[0], command.number != 0, clock_.offset(), reply);
    return;
  }
  return row == nullptr ? reply.array(0)
                        : reply_siblings(*row, clock_.offset(), reply, command.number != 0);
}

Bytes LocalReader::record(const Keyspace& keyspace, const std::vector<PartitionId>& partitions,
                          const Command& command) {
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  read(keyspace, partitions, command, recorder);
  if (command.op == Op::kScan) {
    append_prints(keyspace, recorded);
  }
  return recorded;
}

void LocalReader::append_prints(const Keyspace& keyspace, Bytes& page) const {
  if (!keyspace.leaderless() || !removals_add_up(keyspace)) {
    return;
  }
  const auto now = clock_.now().wall;
  Bytes prints;
  Reader reader(page);
  kv::take_recorded_array(reader);
  kv::take_recorded_value(reader);  // the cursor
  for (auto count = kv::take_recorded_array(reader); count > 0; --count) {
    const auto key = kv::recorded_bulk(kv::take_recorded_value(reader));
    const auto* table = leaderless_.core().table(keyspace.partition_of(slot_of(key)));
    put_fixed(prints, table != nullptr && has_live_key(*table, key, now) ? table->print(key)
                                                                         : std::uint64_t{0});
  }
  page += prints;
}

bool LocalReader::continue_scan(ConnId conn, const Keyspace& keyspace, Walk& walk) {
  const auto& core = leaderless_.core();
  std::size_t seen = 0;
  while (!walk.done() && !memory_.is_too_long(walk.bytes())) {
    const auto partition = walk.partition();
    if (seen >= static_cast<std::size_t>(kv::kScanRows)) {
      runtime_.yield(conn);
      return false;
    }
    const auto* table = core.table(partition);
    // Expired keys stay in the table for a while, and only their records show which they are.
    if (walk.accepts_count() && table != nullptr && table->expiring().rows() == 0) {
      walk.integer(static_cast<std::int64_t>(table->rows() - table->tombstones()));
      continue;
    }
    bool here = true;
    for (const auto& key : walk_rows(core, keyspace, partition, walk.next(), clock_.now().wall,
                                     clock_.offset(), walk)) {
      here = leaderless_.fetch_values(partition, key, conn) && here;
    }
    if (!here) {
      return false;
    }
    seen += share_of(table == nullptr ? 0 : table->rows());
  }
  return true;
}

}  // namespace kvorum::node
