#include "node/features/backup/partition_plan.h"

#include <algorithm>
#include <map>

#include "base/checksum.h"
#include "base/codec.h"
#include "base/parse.h"

namespace kvorum::node {
namespace {

Result<void> add_partition_count(const KeyspaceTable& table, ByteView request,
                                 std::map<KeyspaceId, std::uint32_t>& counts) {
  const auto equals = request.find('=');
  if (equals == ByteView::npos || equals == 0) {
    return fail(ErrorCode::kConfig, "expected KEYSPACE=COUNT, such as main=12");
  }
  const auto count = parse_number<std::uint32_t>(request.substr(equals + 1));
  if (!count || *count == 0 || *count > Keyspace::kMaxPartitions) {
    return fail(ErrorCode::kConfig, "the count must be a number from 1 to {}",
                Keyspace::kMaxPartitions);
  }
  const auto name = request.substr(0, equals);
  const auto* keyspace = table.find(name);
  if (keyspace == nullptr) {
    return fail(ErrorCode::kConfig, "the backup has no keyspace '{}'", name);
  }
  if (keyspace->leaderless()) {
    return fail(ErrorCode::kConfig,
                "keyspace '{}' is leaderless, and only ordered keyspaces can get more partitions",
                keyspace->name);
  }
  if (*count % keyspace->partitions != 0) {
    return fail(ErrorCode::kConfig,
                "keyspace '{0}' has {1} partitions, so the count must be a multiple of {1}",
                keyspace->name, keyspace->partitions);
  }
  if (!counts.emplace(keyspace->id, *count).second) {
    return fail(ErrorCode::kConfig, "keyspace '{}' is named more than once", keyspace->name);
  }
  return {};
}

}  // namespace

Result<PartitionPlan> PartitionPlan::make(const KeyspaceTable& table,
                                          const std::vector<std::string>& requests) {
  std::map<KeyspaceId, std::uint32_t> counts;
  for (const auto& request : requests) {
    if (const auto added = add_partition_count(table, request, counts); !added) {
      return fail(ErrorCode::kConfig, "{}: {}", request, added.error().detail);
    }
  }
  PartitionPlan plan;
  auto next = table.next_partition;
  for (const auto& [id, count] : counts) {
    if (const auto& keyspace = *table.find(id); count != keyspace.partitions) {
      plan.changes_.push_back({keyspace.name, partitions_of(keyspace), {next, count}});
      next = PartitionId(next.value() + count);
    }
  }
  return plan;
}

void PartitionPlan::apply(KeyspaceTable& table) const {
  for (const auto& change : changes_) {
    auto& keyspace = *std::ranges::find(table.keyspaces, change.keyspace, &Keyspace::name);
    keyspace.first_partition = change.after[0];
    keyspace.partitions = static_cast<std::uint32_t>(change.after.size());
    table.next_partition = PartitionId(keyspace.first_partition.value() + keyspace.partitions);
  }
}

std::optional<kv::Division> PartitionPlan::division_of(PartitionId parent) const {
  for (const auto& [keyspace, before, after] : changes_) {
    const auto ordinal = parent.value() - before[0].value();
    if (parent >= before[0] && ordinal < before.size()) {
      const auto factor = static_cast<std::uint32_t>(after.size() / before.size());
      return kv::Division{parent, {after[ordinal * factor], factor}, after};
    }
  }
  return std::nullopt;
}

std::uint64_t PartitionPlan::origin_id(std::uint64_t backup_id) const {
  if (changes_.empty()) {
    return backup_id;
  }
  Bytes input;
  put_fixed(input, backup_id);
  for (const auto& change : changes_) {
    put_bytes(input, change.keyspace);
    put_varint(input, change.after.size());
  }
  return checksum(input) | 1;  // 0 means that there was no backup
}

}  // namespace kvorum::node
