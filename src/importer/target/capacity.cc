#include "importer/target/capacity.h"

#include <algorithm>
#include <utility>

#include "health/field_decoder.h"
#include "health/info.h"

namespace kvorum::app::importer {
namespace {

struct CapacityFields {
  std::uint64_t shared_maxmemory = 0;
  std::string shared_maxmemory_policy;
  std::uint64_t shared_used_memory = 0;
  std::optional<std::uint64_t> key_memory_of_keyspace;
  std::uint64_t maxmemory_clients = 0;
  std::uint64_t disk_reserve = 0;

  static void each_field(auto& self, const auto& field) {
    field("shared_maxmemory", self.shared_maxmemory);
    field("shared_maxmemory_policy", self.shared_maxmemory_policy);
    field("shared_used_memory", self.shared_used_memory);
    field("key_memory_of_keyspace", self.key_memory_of_keyspace);
    field("maxmemory_clients", self.maxmemory_clients);
    field("disk_reserve", self.disk_reserve);
  }
};

// The fields of several kinds of records; each kind has some of them.
struct CapacityRecord {
  std::string keyspace;
  std::string scope;
  std::uint64_t used_memory = 0;
  std::uint64_t maxmemory = 0;
  std::string maxmemory_policy;
  std::uint64_t keys = 0;
  std::uint64_t expires = 0;
  std::string name;
  std::uint32_t partitions = 1;
  std::uint32_t n = 0;
  std::string resident;
  std::string arriving;

  static void each_field(auto& self, const auto& field) {
    field("keyspace", self.keyspace);
    field("scope", self.scope);
    field("used_memory", self.used_memory);
    field("maxmemory", self.maxmemory);
    field("maxmemory_policy", self.maxmemory_policy);
    field("keys", self.keys);
    field("expires", self.expires);
    field("name", self.name);
    field("partitions", self.partitions);
    field("n", self.n);
    field("resident", self.resident);
    field("arriving", self.arriving);
  }
};

struct CapacityOfNode {
  std::uint32_t id = 0;
  bool reporting = false;
  status::NodeSummary summary;

  static void each_field(auto& self, const auto& field) {
    field("id", self.id);
    field("reporting", self.reporting);
    status::NodeSummary::each_field(self.summary, field);
  }
};

std::vector<CapacityRecord> capacity_records(ByteView info, ByteView kind) {
  return status::decode_records<CapacityRecord>(info, kind);
}

EvictionPolicy policy_or_default(ByteView name) {
  return parse_eviction_policy(name).value_or(EvictionPolicy());
}

Capacity::Maxmemory parse_maxmemory(ByteView info, const CapacityFields& fields,
                                    ByteView keyspace) {
  Capacity::Maxmemory result;
  result.limit = fields.shared_maxmemory;
  result.policy = policy_or_default(fields.shared_maxmemory_policy);
  for (const auto& record : capacity_records(info, status::kLimitRecord)) {
    if (record.keyspace == keyspace) {
      result.limit = record.maxmemory;
      result.policy = policy_or_default(record.maxmemory_policy);
      result.is_own = record.scope == "own";
      result.used_by_destination = record.used_memory;
    }
  }
  const auto shared = fields.shared_used_memory;
  result.used_by_others = result.is_own ? 0 : shared - std::min(shared, result.used_by_destination);
  return result;
}

bool has_cache_beside(const Capacity& capacity, ByteView info) {
  const auto evicts = [&capacity](std::uint64_t limit, ByteView policy_name) {
    const auto policy = policy_or_default(policy_name);
    return limit != 0 && policy.order != EvictionPolicy::Order::kNone &&
           (!policy.only_volatile || capacity.has_expiring_keys);
  };
  return std::ranges::any_of(capacity_records(info, status::kLimitRecord), [&](const auto& record) {
    return record.keyspace != capacity.name && record.used_memory > 0 &&
           evicts(record.maxmemory, record.maxmemory_policy);
  });
}

void parse_topology(ByteView info, Capacity& capacity) {
  for (const auto& record : capacity_records(info, status::kKeyspaceRecord)) {
    if (record.name == capacity.name) {
      capacity.partitions = std::max(record.partitions, 1U);
      capacity.leaderless_replicas = record.n;
    }
  }
  for (const auto& record : capacity_records(info, status::kPlacementRecord)) {
    if (record.keyspace != capacity.name || capacity.leaderless_replicas != 0) {
      continue;
    }
    auto& partition = capacity.placement.emplace_back();
    partition.keys = record.keys;
    const auto holders = record.resident + '+' + record.arriving;
    for (ByteView rest = holders; !rest.empty();) {
      partition.nodes.insert(parse_number<std::uint32_t>(take_until(rest, '+')).value_or(0));
    }
  }
  for (const auto& node : status::decode_records<CapacityOfNode>(info, status::kNodeRecord)) {
    ++capacity.members;
    if (const auto& usage = node.summary.usage; node.reporting) {
      capacity.nodes.push_back({node.id, usage.memory_keys.value_or(0),
                                usage.memory_keys_limit.value_or(0), usage.disk_free,
                                node.summary.alarms.contains(status::Condition::kDiskFull)});
    }
  }
}

}  // namespace

Capacity Capacity::parse(ByteView info, const std::string& keyspace,
                         std::optional<std::uint64_t> number, std::uint64_t key_count) {
  const auto fields = status::decode_fields<CapacityFields>(info, ':', '\n');
  Capacity capacity;
  capacity.name = keyspace;
  capacity.exists = number.has_value();
  capacity.keys = key_count;
  capacity.key_memory = number ? fields.key_memory_of_keyspace : std::nullopt;
  capacity.disk_reserve = fields.disk_reserve;
  capacity.client_memory = fields.maxmemory_clients;
  parse_topology(info, capacity);

  const auto own_prefix = "db" + std::to_string(number.value_or(UINT64_MAX)) + ':';
  for (auto rest = info; !rest.empty();) {
    const auto line = take_until(rest, '\n');
    for (const auto& record : capacity_records(line, "db")) {
      capacity.has_expiring_keys = capacity.has_expiring_keys || record.expires > 0;
      if (!line.starts_with(own_prefix)) {
        capacity.keys_of_largest_other = std::max(capacity.keys_of_largest_other, record.keys);
      }
    }
  }
  capacity.has_other_cache = has_cache_beside(capacity, info);
  if (capacity.leaderless_replicas == 0) {
    capacity.maxmemory = parse_maxmemory(info, fields, keyspace);
  }
  return capacity;
}

void Capacity::keep_present_keys() {
  maxmemory.used_by_kept_keys += std::exchange(maxmemory.used_by_destination, 0);
  keys = 0;
  key_memory.reset();
  for (auto& partition : placement) {
    partition.keys = 0;
  }
}

}  // namespace kvorum::app::importer
