#include "node/replication/leaderless/fencing.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "model/dot.h"
#include "node/base/options.h"
#include "raft/raft.h"

namespace kvorum::node {

void Fencing::on_start() {
  heard_ = deps_.runtime.now().mono;
  const auto now = deps_.clock.now().wall;
  const auto away = now - deps_.leaderless.heard_at().value_or(now);
  if (std::chrono::milliseconds(away) >=
      deps_.runtime.options().fence_after - deps_.runtime.options().fence_after / 8) {
    begin_doubt();
  }
}

void Fencing::tick() {
  if (checked_) {
    return;
  }
  if (deps_.meta.raft().leader()) {
    on_leader_heard();
  } else if (heard_ +
                 (deps_.runtime.options().fence_after - deps_.runtime.options().fence_after / 8) <=
             deps_.runtime.now().mono) {
    begin_doubt();
  }
}

Result<void> Fencing::check_doubt() const {
  if (checked_) {
    return fail(ErrorCode::kNoQuorum,
                "this node was unreachable for so long that it may have been fenced, and the "
                "metadata group has not yet confirmed its state");
  }
  return {};
}

bool Fencing::is_registered() const {
  const auto row = deps_.metadata.replicas().find(deps_.runtime.self());
  return row != deps_.metadata.replicas().end() &&
         row->second.incarnation == deps_.leaderless.replica() && !row->second.fenced &&
         (!checked_ || row->second.checked == *checked_);
}

void Fencing::register_replica() {
  if (is_registered() || unsaved_ || !deps_.leaderless.may_register()) {
    return;
  }
  const auto key = replica_row_key(deps_.runtime.self());
  const auto value =
      encode(ReplicaRow{deps_.leaderless.replica(), checked_.value_or(WallMs()), false});
  const auto row = deps_.metadata.replicas().find(deps_.runtime.self());
  const auto before = row == deps_.metadata.replicas().end() ? Bytes() : encode(row->second);
  Command command;
  if (before.empty()) {
    command.op = Op::kSetNx;
    command.args = {key, value};
  } else {
    command.op = Op::kCas;
    command.args = {key, before, value};
  }
  deps_.meta.propose(command, ConnId());
}

Incarnation Fencing::fenced_replica() const {
  const auto own = deps_.metadata.replicas().find(deps_.runtime.self());
  const bool is_fenced = own != deps_.metadata.replicas().end() && own->second.fenced &&
                         deps_.leaderless.started_over_from() != own->second.incarnation;
  return is_fenced ? own->second.incarnation : Incarnation();
}

// A move skips a node only after its fence, and would drop the writes that it has yet to save. The
// stored table keeps the old placement under a lower version, so that group 0's table replaces it
// after a restart too.
void Fencing::adopt_table() {
  auto table = deps_.metadata.keyspaces();
  if (deps_.runtime.options().write_archive != nullptr && fenced_replica()) {
    for (auto& keyspace : table.keyspaces) {
      const auto* held = deps_.leaderless.table().find(keyspace.id);
      if (keyspace.leaderless() && held != nullptr && held->generation == keyspace.generation &&
          held->first_partition == keyspace.first_partition &&
          held->placement != keyspace.placement) {
        keyspace = *held;
        table.version = deps_.metadata.keyspaces().version - 1;
      }
    }
  }
  deps_.leaderless.configure(table, deps_.clock.now());
}

void Fencing::refresh() {
  std::vector<ReplicaId> fenced;
  std::vector<ReplicaId> registered;
  const auto lost = deps_.metadata.keyspaces().members.in_state(MemberState::kLost);
  for (const auto& [node, row] : deps_.metadata.replicas()) {
    if (row.fenced && node != deps_.runtime.self()) {
      fenced.push_back({node, row.incarnation});
    } else if (!row.fenced && !has_node(lost, node)) {
      registered.push_back({node, row.incarnation});
    }
  }
  deps_.leaderless.fence(std::move(fenced), deps_.clock.now());
  const auto own = deps_.metadata.replicas().find(deps_.runtime.self());
  preceded_ = preceded_ || (own != deps_.metadata.replicas().end() &&
                            own->second.incarnation != deps_.leaderless.replica());
  if (!KVORUM_MUTANT(kKeepFenced) && fenced_replica() && deps_.leaderless.may_start_over()) {
    on_fenced(fenced_replica());
  }
  deps_.leaderless.set_registered(std::move(registered));
  if (!is_registered()) {
    deps_.registration.retry_now();
    return;
  }
  deps_.leaderless.attend(!preceded_);
  if (checked_) {
    checked_.reset();
    on_leader_heard();
  }
}

void Fencing::fence_silent() {
  if (deps_.meta.raft().role() != raft::Role::kLeader || led_.first != deps_.meta.raft().term()) {
    led_ = {deps_.meta.raft().term(), deps_.runtime.now().mono};
    return;
  }
  if (deps_.meta.has_proposals()) {
    return;
  }
  for (const auto& [node, row] : deps_.metadata.replicas()) {
    const auto peer = deps_.membership.peers().find(node);
    const bool up =
        node == deps_.runtime.self() || (peer != deps_.membership.peers().end() && peer->second.up);
    const auto since =
        peer != deps_.membership.peers().end() ? peer->second.down_since : deps_.runtime.started();
    if (up || row.fenced ||
        std::max(since, led_.second) + deps_.runtime.options().fence_after >
            deps_.runtime.now().mono) {
      continue;
    }
    deps_.runtime.log(LogLevel::kWarn,
                      fmt::format("node {} has been unreachable for too long: fencing its replica",
                                  node.value()));
    const auto key = replica_row_key(node);
    const auto before = encode(row);
    const auto after = encode(ReplicaRow{row.incarnation, row.checked, true});
    Command command;
    command.op = Op::kCas;
    command.args = {key, before, after};
    deps_.meta.propose(command, ConnId());
  }
}

void Fencing::on_leader_heard() {
  heard_ = deps_.runtime.now().mono;
  deps_.leaderless.heard(deps_.clock.now());
}

void Fencing::begin_doubt() {
  checked_ = deps_.runtime.now().wall;
  deps_.leaderless.pause();
  deps_.registration.retry_now();
  deps_.runtime.log(
      LogLevel::kWarn,
      "this node has had no contact with the metadata group for so long that it may have been "
      "fenced: its leaderless data is not used until its state is confirmed");
}

// While in doubt, the replica neither serves nor replicates.
void Fencing::on_fenced(Incarnation fenced) {
  if (deps_.runtime.options().write_archive == nullptr || KVORUM_MUTANT(kFencedDropsWrites)) {
    return start_over(fenced);
  }
  unsaved_ = fenced;
  if (!checked_) {
    begin_doubt();
  }
}

void Fencing::on_saved() {
  const auto fenced = std::exchange(unsaved_, {});
  if (deps_.leaderless.may_start_over()) {
    start_over(fenced);
    refresh();
  }
}

void Fencing::start_over(Incarnation fenced) {
  deps_.runtime.log(
      LogLevel::kWarn,
      "this node's replica of the leaderless keyspaces was fenced because it was unreachable for "
      "too long: its data is dropped, and it starts again as a new replica");
  if (deps_.leaderless.table().version < deps_.metadata.keyspaces().version) {
    deps_.leaderless.configure(deps_.metadata.keyspaces(), deps_.clock.now());
  }
  deps_.leaderless.start_over(fenced, deps_.clock.now());
  preceded_ = true;
  for (const auto& [node, peer] : deps_.membership.peers()) {
    if (peer.up) {
      deps_.leaderless.peer(node, true, peer.hello.replica, deps_.clock.now());
    }
  }
  deps_.membership.repeat_handshakes();
}

}  // namespace kvorum::node
