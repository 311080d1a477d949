#include "node/base/cluster/metadata.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvorum::node {
namespace {

template <class Value, class Decode>
void read_row(const kv::Machine& rows, ByteView key, Decode decode, Value& known) {
  const auto row = rows.get(key);
  if (auto value = row ? decode(*row) : std::nullopt) {
    known = std::move(*value);
  }
}

}  // namespace

raft::Config first_configuration(const std::vector<NodeId>& founders, const Keyspace* keyspace) {
  raft::Config config;
  const auto learners = founders.begin() + std::min(founders.size(), kMaxVoters);
  config.voters.assign(founders.begin(), learners);
  config.learners.assign(learners, founders.end());
  if (keyspace != nullptr) {
    config.disks = keyspace->disks;
    if (!keyspace->voters.empty()) {
      config.voters = keyspace->voters;
      config.learners = keyspace->learners;
    }
  }
  return config;
}

bool lacks_switch(const KeyspaceTable& table, const KeyspaceTable& newer) {
  return std::ranges::any_of(newer.keyspaces, [&table](const Keyspace& one) {
    return table.is_reserved(one.first_partition);
  });
}

void Metadata::offer(KeyspaceTable table) {
  if (lacks_switch(keyspaces_, table)) {
    offered_ = std::move(table);
  }
}

void Metadata::begin(KeyspaceTable keyspaces, const std::vector<NodeId>& founders) {
  keyspaces_ = std::move(keyspaces);
  voters_ = keyspaces_.members.version != 0 ? keyspaces_.members.voters()
                                            : first_configuration(founders, nullptr).voters;
}

bool Metadata::refresh(const kv::Machine& rows, const std::vector<NodeId>& founders) {
  seen_ = rows.applied();
  KeyspaceTable table;
  read_row(rows, kKeyspacesRowKey, decode_keyspaces, table);
  if (auto offered = std::exchange(offered_, {}); offered && offered->version > table.version) {
    table = std::move(*offered);
  }
  switched_.clear();
  const bool changed =
      std::exchange(invalid_, false) ? table.version != 0 : table.version > keyspaces_.version;
  if (changed) {
    const auto before = std::exchange(keyspaces_, std::move(table));
    for (const auto& keyspace : keyspaces_.keyspaces) {
      if (const auto* old = before.find(keyspace.id);
          old != nullptr && keyspace.had(old->first_partition)) {
        switched_.push_back(&keyspace);
      }
    }
  }
  const auto& list = keyspaces_.members;
  if (list.version == 0) {
    read_row(rows, kVotersRowKey, decode_nodes, voters_);
    std::ranges::for_each(founders, [&](NodeId node) { read_node(rows, node); });
    return changed;
  }
  voters_ = list.voters();
  std::ranges::for_each(list.members, [&](const ClusterMember& one) { read_node(rows, one.id); });
  std::erase_if(replicas_, [&](const auto& entry) { return list.is_removed(entry.first); });
  return changed;
}

void Metadata::read_node(const kv::Machine& rows, NodeId node) {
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

const Keyspace* Metadata::keyspace_of(PartitionId id) const {
  const auto& all = keyspaces_.keyspaces;
  const auto found = std::find_if(all.begin(), all.end(),
                                  [id](const Keyspace& keyspace) { return keyspace.has(id); });
  return found == all.end() ? nullptr : &*found;
}

bool Metadata::is_dropped(PartitionId id) const {
  return id != kMetaPartition && id < keyspaces_.next_partition && keyspace_of(id) == nullptr &&
         !is_reserved(id);
}

bool Metadata::is_leaderless(PartitionId id) const {
  const auto* keyspace = keyspace_of(id);
  return keyspace != nullptr && keyspace->leaderless();
}

Incarnation Metadata::disk_of(NodeId node) const {
  for (const auto* known : {&asked_, &registered_}) {
    if (const auto found = known->find(node); found != known->end()) {
      return found->second;
    }
  }
  return {};
}

Incarnation Metadata::voting_disk(const raft::Config& config, NodeId node) const {
  const auto named = config.disk(node);
  const auto first = registered_.find(node);
  return named || first == registered_.end() ? named : first->second;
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
