// The limits of one destination and their use, as INFO reports them. What the target does not
// report is estimated, or counts as unlimited.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "model/keyspaces/eviction_policy.h"

namespace kvorum::app::importer {

struct Capacity {
  struct Maxmemory {
    std::uint64_t limit = 0;  // 0: none
    EvictionPolicy policy;
    bool is_own = false;
    std::uint64_t used_by_destination = 0;
    std::uint64_t used_by_others = 0;
    std::uint64_t used_by_kept_keys = 0;  // of the destination
  };
  struct Node {
    std::uint32_t id = 0;
    std::uint64_t key_memory = 0;
    std::uint64_t key_memory_limit = 0;  // 0: none
    std::optional<std::uint64_t> disk_free;
    bool is_disk_full = false;
  };
  struct PlacedPartition {
    std::set<std::uint32_t> nodes;
    std::uint64_t keys = 0;
  };

  // `info` has the default sections, `limits` and `topology`. If the keyspace exists, it has
  // a `number`, it was selected, and `key_count` is its DBSIZE.
  static Capacity parse(ByteView info, const std::string& keyspace,
                        std::optional<std::uint64_t> number, std::uint64_t key_count);

  // For an import that deletes nothing: the destination's present keys release no space.
  void keep_present_keys();

  std::string name;
  bool exists = false;
  std::uint64_t keys = 0;
  std::uint32_t partitions = 1;
  std::uint32_t leaderless_replicas = 0;  // 0: it is ordered
  std::vector<PlacedPartition> placement;
  std::optional<std::uint64_t> key_memory;  // of the keyspace on the node that was asked

  Maxmemory maxmemory;
  std::vector<Node> nodes;  // those that report
  std::size_t members = 0;
  std::uint64_t disk_reserve = 0;
  std::uint64_t client_memory = 0;  // 0: no limit

  std::uint64_t keys_of_largest_other = 0;  // keyspace
  bool has_expiring_keys = false;           // in any keyspace
  bool has_other_cache = false;             // a keyspace that may have keys to evict
};

}  // namespace kvorum::app::importer
