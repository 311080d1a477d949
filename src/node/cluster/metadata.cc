#include "node/cluster/metadata.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvorum::node {
namespace {

// Of a group; other nodes learn. Five survive two deaths, and each more would make every write wait
// for more disks.
constexpr std::size_t kMaxVoters = 5;

template <class Value, class Decode>
void read_row(const kv::Machine& rows, ByteView key, Decode decode, Value& known) {
  const auto row = rows.get(key);
  if (auto value = row ? decode(*row) : std::nullopt) {
    known = std::move(*value);
  }
}

}  // namespace

void Metadata::begin(KeyspaceTable keyspaces, const std::vector<NodeId>& members) {
  keyspaces_ = std::move(keyspaces);
  voters_.assign(members.begin(), members.begin() + std::min(members.size(), kMaxVoters));
}

bool Metadata::refresh(const kv::Machine& rows, const std::vector<NodeId>& members) {
  seen_ = rows.applied();
  read_row(rows, kVotersRowKey, decode_nodes, voters_);
  for (const auto node : members) {
    const auto read = [&](const Bytes& key, auto decode, auto& known) {
      const auto row = rows.get(key);
      if (const auto value = row ? decode(*row) : std::nullopt) {
        known[node] = *value;
      }
    };
    read(member_row_key(node), decode_incarnation, registered_);
    read(disk_row_key(node), decode_incarnation, asked_);
    read(replica_row_key(node), decode_replica, replicas_);
  }
  KeyspaceTable table;
  read_row(rows, kKeyspacesRowKey, decode_keyspaces, table);
  if (const bool invalid = std::exchange(invalid_, false);
      invalid ? table.version == 0 : table.version <= keyspaces_.version) {
    return false;
  }
  keyspaces_ = std::move(table);
  return true;
}

const Keyspace* Metadata::keyspace_of(PartitionId id) const {
  const auto& all = keyspaces_.keyspaces;
  const auto found = std::find_if(all.begin(), all.end(),
                                  [id](const Keyspace& keyspace) { return keyspace.has(id); });
  return found == all.end() ? nullptr : &*found;
}

bool Metadata::is_dropped(PartitionId id) const {
  return id != kMetaPartition && id < keyspaces_.next_partition && keyspace_of(id) == nullptr;
}

bool Metadata::is_leaderless(PartitionId id) const {
  const auto* keyspace = keyspace_of(id);
  return keyspace != nullptr && keyspace->leaderless();
}

bool Metadata::votes(NodeId node) const {
  return std::find(voters_.begin(), voters_.end(), node) != voters_.end();
}

raft::Config Metadata::first_configuration(const std::vector<NodeId>& members) const {
  raft::Config config;
  config.voters = voters_;
  std::ranges::copy_if(members, std::back_inserter(config.learners),
                       [this](NodeId node) { return !votes(node); });
  return config;
}

Incarnation Metadata::disk_of(NodeId node) const {
  for (const auto* known : {&asked_, &registered_}) {
    if (const auto found = known->find(node); found != known->end()) {
      return found->second;
    }
  }
  return {};
}

std::map<NodeId, Incarnation> Metadata::later_disks() const {
  std::map<NodeId, Incarnation> disks;
  for (const auto& [node, disk] : asked_) {
    if (votes(node) && registered_.contains(node) && registered_.at(node) != disk) {
      disks[node] = disk;
    }
  }
  return disks;
}

}  // namespace kvorum::node
