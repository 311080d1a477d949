#include "node/base/cluster/keyspace_change.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/check.h"
#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/level.h"
#include "node/base/cluster/metadata_group.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxKeyspaces = 256;

}  // namespace

bool flushes_all(const Keyspace& chosen, const Keyspace& other) {
  return chosen.id == other.id ||
         (chosen.is_database() && other.is_database() && chosen.core == other.core);
}

Result<void> KeyspaceChange::start(Session& session, const Command&) {
  auto table = next_table();
  if (!table) {
    return std::unexpected(table.error());
  }
  replicas_ = flushed_replicas(*table);
  for (const auto node : replicas_) {
    if (node != deps_.runtime.self() && !deps_.membership.is_up(node)) {
      return fail(ErrorCode::kNoQuorum,
                  "a flush needs every replica, and node {} is unreachable; nothing was done",
                  node.value());
    }
  }
  const TableUpdate update(deps_.metadata.keyspaces(), *table);
  propose(session, update.command(), table->version);
  return {};
}

std::vector<NodeId> KeyspaceChange::flushed_replicas(const KeyspaceTable& next) const {
  std::vector<NodeId> holders;
  for (const auto& keyspace : next.keyspaces) {
    const auto* before = deps_.metadata.keyspaces().find(keyspace.id);
    if (before == nullptr || before->generation == keyspace.generation ||
        KVORUM_MUTANT(kFlushWithoutReplica)) {
      continue;
    }
    auto sets = keyspace.placement.others;
    for (const auto id : partitions_of(keyspace)) {
      sets.push_back(keyspace.replicas(id, deps_.membership.founders()));
    }
    for (const auto& set : sets) {
      holders.insert(holders.end(), set.begin(), set.end());
    }
  }
  auto nodes = deps_.membership.nodes();
  std::erase_if(nodes, [&](NodeId node) {
    const auto row = deps_.metadata.replicas().find(node);
    return !has_node(holders, node) ||
           (row != deps_.metadata.replicas().end() && row->second.fenced);
  });
  return nodes;
}

bool KeyspaceChange::waits_for_disk() const {
  return has_node(replicas_, deps_.runtime.self()) && !deps_.metadata.has_stored_flushes();
}

bool KeyspaceChange::ready(Session& session) {
  return MetadataChange::ready(session) && (is_late_ || !waits_for_disk());
}

std::optional<Error> KeyspaceChange::cancel(Session& session) {
  is_late_ = true;
  return MetadataChange::cancel(session);
}

void KeyspaceChange::reply(Session& session) {
  NodeId silent;
  auto unconfirmed = replicas_;
  if (!waits_for_disk()) {
    std::erase(unconfirmed, deps_.runtime.self());
  }
  for (const auto& asked : deps_.queries.take(session.id)) {
    CHECK(asked.answer.has_value(), "the change is confirmed before all nodes have answered");
    silent = asked.answer->refused == ErrorCode::kTimeout ? asked.query.to : silent;
    if (!asked.answer->refused) {
      std::erase(unconfirmed, asked.query.to);
    }
  }
  silent = unconfirmed.empty() ? silent : unconfirmed.front();
  auto& receipt = session.receipt;
  receipt = Receipt{};
  receipt.path = Path::kLog;
  receipt.replicas = static_cast<std::uint8_t>(deps_.metadata.voters().size() / 2 + 1);
  receipt.durable = deps_.runtime.options().durable;
  auto& reply = deps_.sessions.reply(session);
  if (terms_.with_receipt) {
    reply.array(2);
  }
  if (silent) {
    receipt.outcome = Outcome::kUnknown;
    reply.error(
        {ErrorCode::kUnknown,
         fmt::format(
             "the change is committed, but node {} has not confirmed it{}", silent.value(),
             replicas_.empty() ? "" : "; the flush may delete later writes there, so repeat it")});
  } else {
    reply.status("OK");
  }
  if (terms_.with_receipt) {
    deps_.sessions.reply_receipt(receipt, reply);
  }
}

void keep_replica_count(Keyspace& keyspace, const std::vector<NodeId>& founders) {
  if (founders.size() < Keyspace().n) {
    keyspace.place_on(founders);
  }
}

Result<void> KeyspaceChange::assign_nodes(Keyspace& keyspace, const MemberList& list) const {
  if (!keyspace.leaderless()) {
    keyspace.disks = deps_.metadata.later_disks();
    keyspace.voters = list.voters();
    for (const auto& member : list.members) {
      if (!member.voter && member.state != MemberState::kLost) {
        keyspace.learners.push_back(member.id);
      }
    }
  } else if (list.version != 0) {
    const auto nodes = list.in_state(MemberState::kActive);
    if (keyspace.n > nodes.size()) {
      return fail(ErrorCode::kGeneric, "n={}: the cluster has only {} nodes", keyspace.n,
                  nodes.size());
    }
    keyspace.place_on(nodes);
    if (!std::ranges::all_of(list.members, std::ranges::empty, &ClusterMember::zone)) {
      keyspace.placement.nodes.clear();  // it is planned again, across the zones
    }
  } else if (keyspace.placement.wanted_n == 0) {
    keep_replica_count(keyspace, deps_.membership.nodes());
  }
  return {};
}

Result<KeyspaceTable> KeyspaceChange::next_table() const {
  auto table = deps_.metadata.keyspaces();
  const auto* found = table.find(ByteView(keyspace_.name));
  if (action_ == Action::kCreate) {
    if (found != nullptr) {
      return fail(ErrorCode::kGeneric, "keyspace '{}' already exists", found->name);
    }
    if (const auto& master = deps_.runtime.options().sentinel_name;
        keyspace_.name.starts_with(master + ".")) {
      return fail(ErrorCode::kGeneric, "names that begin with '{}.' are Sentinel's names of zones",
                  master);
    }
    if (table.keyspaces.size() >= kMaxKeyspaces) {
      return fail(ErrorCode::kGeneric, "the cluster has reached the limit of {} keyspaces",
                  table.keyspaces.size());
    }
    for (const auto& keyspace : table.keyspaces) {
      if (keyspace_.name == database_name(keyspace.id.value()) ||
          (keyspace_.id != KeyspaceId(0) && keyspace_.id == keyspace.id)) {
        return fail(ErrorCode::kGeneric,
                    "number {} is used by keyspace '{}'; KV.KEYSPACE DROP {} frees it, and deletes "
                    "its data",
                    keyspace.id.value(), keyspace.name, keyspace.name);
      }
    }
    while (table.find(table.next_id) != nullptr || is_reserved_(table.next_id)) {
      table.next_id = table.next_id.next();
    }
    return assign_nodes(table.add(keyspace_), table.members).transform([&] { return table; });
  }
  if (found == nullptr) {
    return fail(ErrorCode::kNoKeyspace);
  }
  if (action_ == Action::kMark) {
    std::ranges::find(table.keyspaces, found->id, &Keyspace::id)->importing = keyspace_.importing;
    return table;
  }
  // A flush may have waited while its keyspace was dropped, and another one got the name.
  if (action_ != Action::kDrop && found->original_partition() != keyspace_.original_partition()) {
    return fail(ErrorCode::kNoKeyspace);
  }
  const auto chosen = *found;
  const auto id = chosen.id;
  if (action_ == Action::kDrop) {
    if (id == KeyspaceId(0)) {
      return fail(ErrorCode::kGeneric,
                  "keyspace 0 is the default of new connections and cannot be dropped");
    }
    std::erase_if(table.keyspaces, [id](const Keyspace& keyspace) { return keyspace.id == id; });
    if (!KVORUM_MUTANT(kReusedKeyspaceNumber)) {  // users and clients may still name the number
      table.next_id = std::max(table.next_id, id.next());
    }
    return table;
  }
  for (auto& keyspace : table.keyspaces) {
    if (action_ == Action::kFlushAll ? flushes_all(chosen, keyspace) : keyspace.id == id) {
      keyspace.generation = keyspace.generation.next();
    }
  }
  return table;
}

}  // namespace kvorum::node
