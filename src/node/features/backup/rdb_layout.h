// The layout of an exported RDB file: which keyspaces it has, and as which databases.
// kv/rdb/export.h converts the keys of the ordered ones.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/error.h"
#include "kv/commands/scripts.h"
#include "model/keyspaces/keyspace.h"
#include "node/features/backup/capture.h"

namespace kvorum::node {

// The database number of each keyspace, by its name.
using DatabaseNumbers = std::map<std::string, std::uint32_t>;

// What a client has asked for with REPLCONF.
struct RdbRequest {
  DatabaseNumbers numbers;
  // It reports the properties that name missing data. Other clients get an error instead.
  bool reads_omissions = false;
};

// Adds a "KEYSPACE=NUMBER" of REPLCONF map-db.
Result<void> add_database_number(const KeyspaceTable& keyspaces, ByteView mapping,
                                 DatabaseNumbers& numbers);

class RdbLayout {
 public:
  // The file has the `requested` keyspaces, and the numbered databases that are ordered or have
  // conflict=merge. An ordered database without keys yields its number to a requested keyspace.
  static Result<RdbLayout> plan(const KeyspaceTable& keyspaces, const DatabaseNumbers& requested,
                                const std::map<PartitionId, CapturedPartition>& captured);

  // Properties for what the file is known to lack before any key is read: the omitted ordered
  // keyspaces that have keys, and the feeds of this node's partitions.
  const Bytes& omissions() const { return omissions_; }
  // The leaderless keyspaces that the file omits. Only their replicas know whether they have keys.
  const std::set<std::string>& probed() const { return probed_; }
  // The signature, omissions(), the key counts, and the function libraries.
  Bytes header(const kv::Scripts& catalog) const;
  // The record that precedes a partition's keys. Empty if the partition is not exported.
  std::optional<Bytes> partition_header(PartitionId partition) const;
  // Appends the keys of a MergedPage. Of several siblings, it takes the newest. A property that
  // names omitted flags goes to the front of `out`.
  Result<void> put_keys(PartitionId partition, ByteView records, WallMs system_time,
                        ClockOffset offset, Bytes& out, bool with_tags = false);
  // About the siblings and TTLs that were left out so far.
  std::vector<std::string> warnings() const;

 private:
  const Keyspace* keyspace_of(PartitionId partition) const;

  KeyspaceTable keyspaces_;  // those in the file
  DatabaseNumbers numbers_;
  Bytes omissions_;
  std::set<std::string> probed_;
  bool has_omitted_flags_ = false;
  std::map<std::uint32_t, std::uint64_t> ordered_keys_;      // by database, as counted in memory
  std::map<std::string, std::uint64_t> keys_with_siblings_;  // by keyspace
  std::map<std::string, std::uint64_t> keys_with_several_ttls_;
};

void put_rdb_warning(ByteView text, Bytes& out);
void put_omitted_keyspace(ByteView name, Bytes& out);

// The memcached flags of the next key. Exports omit them, because Redis has none.
inline constexpr ByteView kRdbTagProperty = "%kvorum-tag";
void put_rdb_tag(std::uint32_t tag, Bytes& out);

}  // namespace kvorum::node
