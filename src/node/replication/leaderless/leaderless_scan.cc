// The reads of leaderless keyspaces that walk many rows.
#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "base/checksum.h"
#include "kv/base/glob.h"
#include "kv/base/kept_reply.h"
#include "kv/machine/machine.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/receipt.h"
#include "model/range_command.h"
#include "node/replication/leaderless/leaderless_reply.h"
#include "node/replication/leaderless/merge_replies.h"
#include "node/replication/leaderless/merge_values.h"

namespace kvorum::node {
namespace {

constexpr int kHashBits = 48;  // of a cursor
constexpr std::uint64_t kEnd = std::uint64_t{1} << kHashBits;

// Whether the key exists, and has the type that a SCAN asks for.
bool is_listed(const dynamo::Row& row, bool merges, const Command& command, WallMs now) {
  return std::any_of(row.siblings.begin(), row.siblings.end(), [&](const dynamo::Sibling& sibling) {
    const auto type = merges ? kv_type_of(dynamo::type_of(sibling)) : kv::Type::kString;
    return !sibling.gone(now) && (command.op != Op::kScan || command.flags == 0 ||
                                  command.flags == static_cast<unsigned>(type) + 1);
  });
}

// What SCAN or KV.DUMP tells of the next rows.
struct Found {
  std::size_t seen = 0;   // rows looked at
  std::size_t bytes = 0;  // of keys, and of values where they are told
  std::size_t count = 0;
  Bytes rows;               // recorded
  std::vector<Bytes> cold;  // keys whose values should be told, and are on the disk alone
  std::uint64_t next = 0;   // the cursor; 0: at the end
};

void dump_range(const dynamo::Table& table, bool merges, dynamo::Range range, ClockOffset offset,
                Found& found) {
  kv::ReplyRecorder reply(found.rows);
  table.each(range, [&](const std::string& key, const dynamo::Row& row) {
    ++found.seen;
    found.bytes += key.size();
    ++found.count;
    if (row.cold()) {
      found.cold.push_back(key);
    }
    reply.array(2);
    reply.bulk(key);
    if (merges && !row.cold()) {
      found.bytes += reply_merge_record(table, key, false, offset, reply);
      return true;
    }
    reply_siblings(row, offset, reply);
    for (const auto& sibling : row.siblings) {
      found.bytes += sibling.value.size();
    }
    return true;
  });
}

// SCAN goes on from one partition to the next, as long as they are here, for at most `partitions`.
// It reads whole ranges of the table's last level, so that no key is returned twice or left out,
// whatever comes and goes meanwhile.
Found scan(const dynamo::Core& core, const Keyspace& keyspace, const Command& command,
           std::uint32_t partitions, WallMs now, ClockOffset offset) {
  constexpr std::size_t kBytes = std::size_t{1} << 20;
  constexpr std::uint64_t kRanges = dynamo::Table::kLastLevelRanges;
  const auto wanted =
      static_cast<std::size_t>(std::clamp<std::int64_t>(command.number2, 1, kv::kScanRows));
  const bool merges = keyspace.conflict == Conflict::kMerge;
  const kv::Glob pattern(command.args.empty() ? ByteView("*") : command.args[0]);
  Found found;
  const std::function matches = [&](ByteView key) {
    ++found.seen;
    found.bytes += key.size();
    return pattern.matches(key);
  };
  const std::function list = [&](ByteView key, const dynamo::Row& row) {
    if (is_listed(row, merges, command, now)) {
      ++found.count;
      kv::ReplyRecorder(found.rows).bulk(key);
    }
  };
  auto ordinal = scan_ordinal(command);
  const auto end = std::min(ordinal + partitions, keyspace.partitions);
  auto number = static_cast<std::uint32_t>(
      std::min(static_cast<std::uint64_t>(command.number) & (kEnd - 1), kRanges));
  const auto prefix = listed_prefix(command);
  while (ordinal < end && found.count < wanted && found.seen < std::size_t{kv::kScanRows} &&
         found.bytes < kBytes) {
    const auto* table = core.table(partitions_of(keyspace)[ordinal]);
    if (table == nullptr) {  // who holds it goes on
      break;
    }
    if (const auto keys = number == 0 && !prefix.empty()
                              ? table->index().scan(prefix, table->rows())
                              : std::nullopt) {
      for (const auto& key : *keys) {
        if (const auto* row = matches(key) ? table->find_versions(key) : nullptr) {
          list(key, *row);
        }
      }
      ++ordinal;
      continue;
    }
    number = table->next_occupied(number);
    if (number < kRanges) {
      const dynamo::Range range{dynamo::Table::kDepth, number++};
      command.op == Op::kDump ? dump_range(*table, merges, range, offset, found)
                              : table->each_versions(range, matches, list);
    }
    if (number == kRanges) {
      ++ordinal;
      number = 0;
    }
  }
  found.next = ordinal < keyspace.partitions ? scan_cursor(ordinal) | number : 0;
  return found;
}

void reply_found(const Found& found, ReplyWriter& reply) {
  reply.array(2);
  reply.bulk(std::to_string(found.next));
  reply.array(found.count);
  kv::replay_own(found.rows, reply);
}

}  // namespace

void reply_digest(const dynamo::Core& core, const std::vector<PartitionId>& partitions,
                  ReplyWriter& reply) {
  std::uint64_t sum = 0;
  for (const auto partition : partitions) {
    const auto* table = core.table(partition);
    sum += table != nullptr ? table->digest() : 0;
  }
  reply.bulk(fmt::format("{:016x}", sum));
}

void reply_siblings(const dynamo::Row& row, ClockOffset offset, ReplyWriter& reply,
                    bool with_vector) {
  reply.array(row.siblings.size());
  for (const auto& sibling : row.siblings) {
    reply.array(with_vector ? 5 : 4);
    reply.bulk(sibling.value);
    reply.bulk(to_string(sibling.dot));
    reply.integer(sibling.deadline ? offset.to_system(*sibling.deadline).value() : -1);
    reply.bulk(sibling.deleted ? "deleted" : "live");
    if (with_vector) {
      reply.array(row.context.seen().size());
      for (const auto& seen : row.context.seen()) {
        reply.bulk(to_string(Dot{seen.replica, seen.counter}));
      }
    }
  }
}

bool has_live_key(const dynamo::Table& table, ByteView key, WallMs now) {
  const auto* const row = table.find_versions(key);
  return row != nullptr && is_listed(*row, false, {}, now);
}

std::uint32_t scan_ordinal(const Command& command) {
  return static_cast<std::uint32_t>(static_cast<std::uint64_t>(command.number) >> kHashBits);
}

std::uint64_t scan_cursor(std::uint32_t ordinal) { return std::uint64_t{ordinal} << kHashBits; }

std::uint64_t scan_cursor(const Keyspace& keyspace, ByteView key) {
  const auto ordinal = keyspace.ordinal(keyspace.partition_of(slot_of(key)));
  return scan_cursor(static_cast<std::uint32_t>(ordinal)) |
         dynamo::Table::range_of(dynamo::Table::hash_of(key), dynamo::Table::kDepth).number;
}

void read_rows(const dynamo::Core& core, const Keyspace& keyspace, const Command& command,
               WallMs now, ClockOffset offset, ReplyWriter& reply) {
  reply_found(scan(core, keyspace, command, kScannedPartitions, now, offset), reply);
}

std::vector<Bytes> walk_rows(const dynamo::Core& core, const Keyspace& keyspace,
                             PartitionId partition, Command command, WallMs now, ClockOffset offset,
                             ReplyWriter& reply) {
  if (command.number == 0) {
    const std::uint64_t ordinal = partition.value() - keyspace.first_partition.value();
    command.number = static_cast<std::int64_t>(ordinal << kHashBits);
  }
  auto found = scan(core, keyspace, command, 1, now, offset);
  if (core.table(partition) == nullptr || found.next >> kHashBits != scan_ordinal(command)) {
    found.next = 0;
  }
  if (found.cold.empty()) {
    reply_found(found, reply);
  }
  return std::move(found.cold);
}

}  // namespace kvorum::node
