#include "node/base/cluster/bootstrap.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/mutant.h"
#include "base/parse.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/healing_setting.h"
#include "node/base/cluster/identity.h"
#include "node/base/version.h"
#include "raft/message.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

// The founders may have lost their disks after the cluster has grown, and its other nodes redial.
constexpr Duration kWaitForJoiners = 2s;

bool asks_for_vote(const raft::Message& message) {
  return message.type == raft::MessageType::kPreVote || message.type == raft::MessageType::kVote;
}

}  // namespace

Result<void> Bootstrap::open(const store::Store& store) {
  const auto formation = read_formation(store);
  if (!formation) {
    return std::unexpected(formation.error());
  }
  formation_ = *formation;
  // Once a list is stored, the file provides only addresses.
  return membership_.list().version == 0 ? check_members(store, runtime_.options().members)
                                         : Result<void>();
}

Origin Bootstrap::origin() const {
  return decode_origin(meta_.machine().get(kOriginRowKey).value_or(Bytes()));
}

bool Bootstrap::is_blank() const { return meta_.raft().last_index() == origin().index; }

bool Bootstrap::is_restored() const { return origin().backup != 0; }

bool Bootstrap::is_done() const {
  return metadata_.is_formed() && (!metadata_.registered().empty() || !is_restored());
}

// An empty node may join a restored cluster, but not take part in its bootstrap.
bool Bootstrap::has_other_origin(const PeerHello& peer) const {
  const auto backup = origin().backup;
  const bool accepts = formation_ && (peer.formation || (peer.blank && peer.backup == 0));
  const bool joins = peer.formation && is_blank() && backup == 0;
  return peer.backup != backup && !accepts && !joins;
}

std::vector<NodeId> Bootstrap::missing_nodes() const {
  std::vector<NodeId> nodes;
  for (const auto node : membership_.nodes()) {
    const auto peer = membership_.peers().find(node);
    const bool met =
        node == runtime_.self() || (peer != membership_.peers().end() && peer->second.hello.blank &&
                                    !peer->second.hello.formation);
    if (!met && !is_left_out(node)) {
      nodes.push_back(node);
    }
  }
  return nodes;
}

bool Bootstrap::may_register_replica() const {
  const auto self = runtime_.self();
  return !has_node(membership_.founders(), self) || metadata_.replicas().contains(self) ||
         (is_done() && meta_.raft().persisted() >= meta_.machine().applied());
}

// The first entry does not register a founder that was left out.
bool Bootstrap::awaits_founder() const {
  const auto is_awaited = [this](NodeId node) {
    return membership_.contains(node) && metadata_.registered().contains(node) &&
           !metadata_.replicas().contains(node);
  };
  return std::ranges::any_of(membership_.founders(), is_awaited) &&
         !KVORUM_MUTANT(kReadyBeforeFounders);
}

Bytes Bootstrap::new_formation_id() { return fmt::format("{:016x}", runtime_.random().next() | 1); }

std::vector<Bytes> Bootstrap::founders() {
  std::vector<Bytes> rows;
  for (const auto node : membership_.nodes()) {
    const auto peer = membership_.peers().find(node);
    if (node != runtime_.self() && peer == membership_.peers().end()) {
      continue;
    }
    const auto incarnation =
        node == runtime_.self() ? runtime_.options().incarnation : peer->second.hello.incarnation;
    if (!metadata_.registered().contains(node)) {
      rows.insert(rows.end(), {member_row_key(node), encode(incarnation)});
    }
  }
  rows.insert(rows.end(), {Bytes(kFormationRowKey), new_formation_id()});
  if (!is_restored()) {
    rows.insert(rows.end(), {Bytes(kSettingsRowKey), settings_of_new_cluster(),
                             Bytes(kVersionRowKey), std::to_string(kOldestVersion)});
  }
  return rows;
}

void Bootstrap::fill_handshake(PeerHello& hello) const {
  const auto& group = meta_.raft();
  hello.formation = formation_;
  hello.blank = is_blank();
  hello.term = group.term();
  hello.votes = may_vote();
  hello.members = membership_.nodes();
  hello.backup = origin().backup;
  hello.list = membership_.list();
  hello.address = membership_.own_address();
  hello.announced = runtime_.options().announced;
}

// An empty node has opened group 0 with the nodes of its file. If they are not the founders, only
// the configuration changes in the log can correct that.
void Bootstrap::meet(const PeerHello& peer) {
  const auto self = runtime_.self();
  const bool names_this = peer.list.find(self) != nullptr || peer.list.is_removed(self);
  // A founder may have crashed before it learned that the first entry was committed.
  const bool joins = !formation_ && !has_other_origin(peer) &&
                     (peer.list.founders == membership_.nodes() ||
                      (is_blank() && peer.list.has_changed() && !may_vote()));
  if (peer.formation && (peer.formation == formation_ || joins) && names_this) {
    membership_.adopt(peer.list);
  }
  // Nothing is stored, so that its data stays usable if the recovery was a mistake.
  if (formation_ && peer.formation != formation_ && peer.formation &&
      peer.formation == peer.list.recovery && peer.list.is_removed(self) &&
      peer.list.founders == membership_.founders()) {
    runtime_.stop(fmt::format(
        "node {} has continued without this node after `kvorum recover`. Unless it has "
        "--peers, add this machine again with --join, a new data directory and another node id",
        peer.node.value()));
  }
  check_superseded(peer);
  if (objection(peer).empty()) {
    membership_.on_address(peer.node, peer.address);
  }
}

// A generated id is lost with the disk, so it differs from that of the real cluster.
void Bootstrap::check_superseded(const PeerHello& peer) {
  const auto& options = runtime_.options();
  const auto& list = membership_.list();
  auto others = membership_.nodes();
  std::erase(others, options.self);
  const bool is_as_bootstrapped = !list.has_changed() && !list.recovery && !is_restored() &&
                                  (others.empty() || !KVORUM_MUTANT(kFoundersServeBeside));
  if (!is_as_bootstrapped || !formation_ || !peer.formation || peer.formation == formation_ ||
      (peer.cluster != options.cluster && !options.cluster_is_automatic) ||
      membership_.contains(peer.node) || !has_node(peer.members, options.self)) {
    return;
  }
  const auto reason = fmt::format(
      "this node has bootstrapped an empty cluster {0}, but node {1} knows it as a member of "
      "another one. Its files stay. To rejoin, start it with an empty data directory{2}. If node "
      "{1} is the outdated one, stop that node and remove the file `superseded` here",
      others.empty() ? "alone" : "with " + name_nodes(others), peer.node.value(),
      peer.cluster == options.cluster ? ""
                                      : fmt::format(" and --join {}", peer.address.client_text()));
  if (options.on_superseded && !runtime_.has_failed()) {
    options.on_superseded(reason);
  }
  runtime_.stop(reason);
}

void Bootstrap::renew(Formation formation) {
  formation_ = formation;
  formation_due_ = true;
}

std::string Bootstrap::objection(const PeerHello& peer) const {
  if (peer.formation && formation_ && peer.formation != formation_) {
    return fmt::format(
        "the peer belongs to another cluster with the same id: it was bootstrapped as {:016x}, and "
        "this one as {:016x}; one of the two data directories is in the wrong place, or from "
        "before `kvorum recover`",
        peer.formation.value(), formation_.value());
  }
  if (has_other_origin(peer)) {
    const auto name = [](std::uint64_t backup) {
      return backup == 0 ? "no backup" : fmt::format("backup {:016x}", backup);
    };
    return fmt::format(
        "the peer was restored from {}, and this node from {}: restore the same file on every "
        "node, with the same --partitions",
        name(peer.backup), name(origin().backup));
  }
  const auto& list = membership_.list();
  if (list.is_removed(peer.node)) {
    return fmt::format("node {} was removed from the cluster", peer.node.value());
  }
  if (list.has_changed() || peer.list.has_changed()) {
    const bool knows_this = peer.list.version <= list.version;  // else meet() would have adopted it
    return knows_this && membership_.contains(peer.node)
               ? std::string()
               : fmt::format("node {} is not a member of the cluster: start it with --join",
                             (knows_this ? peer.node : runtime_.self()).value());
  }
  if (!peer.members.empty() && peer.members != membership_.nodes()) {
    return fmt::format(
        "the peer's configuration lists nodes {}, and this node's lists {}: give every node the "
        "same [[node]] list, or start a new node with --join",
        encode(peer.members), encode(membership_.nodes()));
  }
  return {};
}

void Bootstrap::on_peer_up(const PeerHello& peer) {
  if (peer.formation && !formation_ && is_blank()) {
    formation_ = peer.formation;
    formation_due_ = true;
    membership_.repeat_handshakes();
  }
  refresh_trust();
  tick();
}

void Bootstrap::tick() {
  if (formation_ || !is_blank() || !runtime_.options().init) {
    forming_.cancel();
    return;
  }
  if (!may_vote()) {
    if (!missing_nodes().empty() && !KVORUM_MUTANT(kFormAlone)) {
      return;
    }
    if (runtime_.options().peers_on_network &&
        runtime_.now().mono < runtime_.started() + kWaitForJoiners) {
      return;
    }
    // A node that lost its disk since may have voted up to there.
    auto newest = meta_.raft().term();
    for (const auto& [node, peer] : membership_.peers()) {
      newest = std::max(newest, peer.hello.term);
    }
    if (newest) {
      meta_.mutable_raft().skip(newest, runtime_.now());
    }
    set_vote(true);
    // The first one does not wait for its time-out: there is no leader whom it could disturb.
    const bool first =
        std::all_of(membership_.nodes().begin(), membership_.nodes().end(),
                    [this](NodeId node) { return node >= runtime_.self() || is_left_out(node); });
    forming_.set(first ? runtime_.now().mono : Instant::max());
  }
  if (forming_.is_due(runtime_.now().mono)) {
    meta_.mutable_raft().stand(runtime_.now());
    // The others may not have met all nodes yet.
    forming_.set(runtime_.now().mono + runtime_.options().heartbeat);
  }
}

void Bootstrap::refresh() {
  const auto row = meta_.machine().get(kFormationRowKey);
  const auto formation = row ? parse_number<std::uint64_t>(*row, 16) : std::nullopt;
  if (formation && !formation_) {
    formation_ = Formation(*formation);
    formation_due_ = true;
  }
  if (const auto own = metadata_.registered().find(runtime_.self());
      own != metadata_.registered().end()) {
    set_vote(own->second == runtime_.options().incarnation);
  }
}

void Bootstrap::refresh_trust() {
  const bool all_told = meta_.machine().get(kFormationRowKey).has_value();
  for (const auto& [node, peer] : membership_.peers()) {
    const auto registered = metadata_.registered().find(node);
    const auto disk = peer.hello.incarnation;
    const bool trusted =
        registered == metadata_.registered().end() ? !all_told : registered->second == disk;
    meta_.set_trust(raft::Trust{node, trusted, disk});
  }
  meta_.set_trust(raft::Trust{runtime_.self(), may_vote(), runtime_.options().incarnation});
}

void Bootstrap::vouch(Output& out) const {
  for (auto& [partition, message] : out.messages) {
    const auto registered = metadata_.registered().find(message.to);
    if (asks_for_vote(message) && message.tag == 0 && registered != metadata_.registered().end()) {
      message.tag = registered->second.value();
    }
  }
}

void Bootstrap::persist(store::Batch& batch) {
  if (std::exchange(identity_due_, false)) {
    batch.operations.push_back(
        put_identity({runtime_.options().cluster, runtime_.self(), runtime_.options().incarnation,
                      may_vote(), runtime_.options().boot}));
  }
  if (std::exchange(formation_due_, false)) {
    batch.operations.push_back(put_formation(formation_));
  }
}

bool Bootstrap::is_left_out(NodeId node) const {
  return std::find(runtime_.options().without.begin(), runtime_.options().without.end(), node) !=
         runtime_.options().without.end();
}

void Bootstrap::set_vote(bool may_vote) {
  if (std::exchange(may_vote_, may_vote) == may_vote) {
    return;
  }
  identity_due_ = true;
  refresh_trust();
}

}  // namespace kvorum::node
