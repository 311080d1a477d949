// An empty group 0 has no data that could tell whether it should be empty. So nobody votes in one
// before every node of the configuration has greeted with an empty one, and nodes that lost their
// disks cannot form a second cluster beside those that have the data. The first leader's first
// entry holds the formation, a random number, and all incarnations. Who meets a formed cluster
// joins it, whatever it was started with.
#include "node/cluster/forming.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/codec.h"
#include "base/mutant.h"
#include "base/parse.h"
#include "node/cluster/identity.h"
#include "node/cluster/version_marker.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

constexpr ByteView kFormationRecord = "formation";

bool asks_for_vote(const raft::Message& message) {
  return message.type == raft::MessageType::kPreVote || message.type == raft::MessageType::kVote;
}

}  // namespace

Result<Formation> read_formation(const store::Store& store) {
  const auto record = store.record(kFormationRecord);
  if (!record) {
    return tl::unexpected(record.error());
  }
  if (!*record) {
    return Formation();
  }
  Reader reader(**record);
  const Formation formation(reader.fixed<std::uint64_t>());
  if (!reader.done()) {
    return fail(ErrorCode::kCorrupt, "the data directory's record of its formation is damaged");
  }
  return formation;
}

store::Operation put_formation(Formation formation) {
  Bytes record;
  put_fixed(record, formation.value());
  return store::PutRecord{Bytes(kFormationRecord), std::move(record)};
}

Result<void> check_members(const store::Store& store, const std::vector<NodeId>& members) {
  const auto bytes = store.partition_record(kMetaPartition);
  if (!bytes) {
    return tl::unexpected(bytes.error());
  }
  const auto record = *bytes ? kv::Machine::decode(**bytes) : std::nullopt;
  raft::Config config;
  if (!record || !raft::decode(record->config, config)) {
    return {};  // nothing yet; damage is found where the partition is opened
  }
  auto formed = config.voters;
  formed.insert(formed.end(), config.outgoing.begin(), config.outgoing.end());
  formed.insert(formed.end(), config.learners.begin(), config.learners.end());
  std::sort(formed.begin(), formed.end());
  formed.erase(std::unique(formed.begin(), formed.end()), formed.end());
  if (formed != members) {
    return fail(ErrorCode::kConfig,
                "the configuration names nodes {}, and the cluster of this data directory has "
                "nodes {}: give every node the same [[node]] list",
                encode(members), encode(formed));
  }
  return {};
}

std::string name_nodes(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const char* before = i == 0 ? "" : i + 1 == nodes.size() ? " and " : ", ";
    text += fmt::format("{}{}", before, nodes[i].value());
  }
  return text;
}

void Replica::greet(PeerHello& hello) const {
  const auto& group = find(kMetaPartition)->raft();
  hello.replica = replica();
  hello.program = kNewestVersion;
  hello.version = version_;
  hello.formation = formation_;
  hello.blank = is_blank();
  hello.term = group.term();
  hello.votes = options_.may_vote;
  hello.members = options_.members;
}

std::string Replica::objection(const PeerHello& peer) const {
  if (KVORUM_MUTANT(kMixClusters)) {
    return {};
  }
  if (peer.formation && formation_ && peer.formation != formation_) {
    return fmt::format(
        "it belongs to another cluster of this name: that was formed as {:016x}, and this one as "
        "{:016x}; one of the two data directories is in the wrong place",
        peer.formation.value(), formation_.value());
  }
  if (!peer.members.empty() && peer.members != options_.members) {
    return fmt::format(
        "its configuration names nodes {}, and this node's {}: give every node the same [[node]] "
        "list",
        encode(peer.members), encode(options_.members));
  }
  return version_objection(peer);
}

bool Replica::is_blank() const { return !find(kMetaPartition)->raft().last_index(); }

bool Replica::is_left_out(NodeId node) const {
  return std::find(options_.without.begin(), options_.without.end(), node) !=
         options_.without.end();
}

// Of the nodes that must greet before the cluster is formed, those that have not, or not with an
// empty group 0.
std::vector<NodeId> Replica::missing() const {
  std::vector<NodeId> nodes;
  for (const auto node : options_.members) {
    const auto peer = peers_.find(node);
    const bool met = node == options_.self || (peer != peers_.end() && peer->second.hello.blank &&
                                               !peer->second.hello.formation);
    if (!met && !is_left_out(node)) {
      nodes.push_back(node);
    }
  }
  return nodes;
}

void Replica::tend_forming() {
  if (!is_blank() || formation_ || !options_.init) {
    forming_at_ = Instant::max();
    return;
  }
  auto& group = find(kMetaPartition)->raft();
  if (!options_.may_vote) {
    if (!missing().empty() && !KVORUM_MUTANT(kFormAlone)) {
      return;
    }
    // A node that lost its disk since may have voted up to there.
    auto newest = group.term();
    for (const auto& [node, peer] : peers_) {
      newest = std::max(newest, peer.hello.term);
    }
    if (newest) {
      group.skip(newest, now_);
    }
    set_vote(true);
    // The first one does not wait for its time-out: there is no leader whom it could disturb.
    const bool first =
        std::all_of(options_.members.begin(), options_.members.end(),
                    [this](NodeId node) { return node >= options_.self || is_left_out(node); });
    forming_at_ = first ? now_.mono : Instant::max();
  }
  if (now_.mono >= forming_at_) {
    group.stand(now_);
    forming_at_ = now_.mono + options_.heartbeat;  // the others may not have met all yet
  }
}

// In the batch of the first vote at the latest.
void Replica::note_identity(store::Batch& batch) {
  if (std::exchange(identity_due_, false)) {
    batch.operations.push_back(put_identity(
        {options_.cluster, options_.self, options_.incarnation, options_.may_vote, options_.boot}));
  }
  if (std::exchange(formation_due_, false)) {
    batch.operations.push_back(put_formation(formation_));
  }
  adopt_version(version_needed(batch));
  if (std::exchange(version_due_, false)) {
    add_version_marker(version_, batch);
  }
}

void Replica::set_vote(bool may_vote) {
  if (std::exchange(options_.may_vote, may_vote) == may_vote) {
    return;
  }
  identity_due_ = true;
  refresh_trust();
}

// Whoever greets with it, what is empty here is filled from there, or by nobody.
void Replica::join(const PeerHello& peer) {
  if (peer.formation && !formation_ && is_blank()) {
    formation_ = peer.formation;
    formation_due_ = greet_again_ = true;
  }
}

void Replica::refresh_formation() {
  const auto row = find(kMetaPartition)->machine().get(kFormationRowKey);
  const auto formation = row ? parse_number<std::uint64_t>(*row, 16) : std::nullopt;
  if (formation && !formation_) {
    formation_ = Formation(*formation);
    formation_due_ = true;
  }
}

Bytes Replica::draw_formation() { return fmt::format("{:016x}", prng_.next() | 1); }

// Beside the table of keyspaces: who forms the cluster, and as which.
std::vector<Bytes> Replica::founders() {
  std::vector<Bytes> rows;
  bool all = true;  // are met
  auto oldest = kNewestVersion;
  for (const auto node : options_.members) {
    const auto peer = peers_.find(node);
    if (node != options_.self && peer == peers_.end()) {
      all = false;
      continue;
    }
    const auto incarnation =
        node == options_.self ? options_.incarnation : peer->second.hello.incarnation;
    oldest = node == options_.self ? oldest : std::min(oldest, peer->second.hello.program);
    if (!metadata_.registered().contains(node)) {
      rows.insert(rows.end(), {member_row_key(node), encode(incarnation)});
    }
  }
  const bool tellers = oldest > kFirstVersion;  // know of formations
  if (tellers) {
    rows.insert(rows.end(), {Bytes(kFormationRowKey), draw_formation()});
  }
  if (tellers && all) {
    rows.insert(rows.end(), {Bytes(kVersionRowKey), std::to_string(oldest)});
    if (const auto& password = directory_.password_update();
        password && oldest >= kClusterPasswordSince) {
      rows.insert(rows.end(), {Bytes(kPasswordKey), *password});
    }
  }
  return rows;
}

// Who was registered with the first entry may vote before that entry has reached it: a candidate
// that knows of it says so.
void Replica::vouch(Output& out) const {
  for (auto& [partition, message] : out.messages) {
    const auto registered = metadata_.registered().find(message.to);
    if (asks_for_vote(message) && message.tag == 0 && registered != metadata_.registered().end()) {
      message.tag = registered->second.value();
    }
  }
}

// Voters of group 0 that are up and have no vote, because their disks were empty.
std::vector<NodeId> Replica::voteless() const {
  std::vector<NodeId> nodes;
  const auto& group = find(kMetaPartition)->raft();
  for (const auto node : group.config().voters) {
    const auto peer = peers_.find(node);
    const auto row = metadata_.registered().find(node);
    const auto named = group.config().disk(node);
    const auto disk = named                                 ? named
                      : row != metadata_.registered().end() ? row->second
                                                            : Incarnation();
    if (node == options_.self) {
      if (!group.votes()) {
        nodes.push_back(node);
      }
    } else if (peer != peers_.end() && peer->second.up) {
      const auto& hello = peer->second.hello;
      const bool joined = hello.formation && !hello.votes;
      if (disk ? disk != hello.incarnation : joined) {
        nodes.push_back(node);
      }
    }
  }
  return nodes;
}

std::string Replica::standstill() const {
  const bool alone = std::all_of(peers_.begin(), peers_.end(), [](const auto& known) {
    return known.second.hello.blank;  // else a leader will speak up
  });
  if (is_blank() && !formation_ && !options_.may_vote && alone) {
    if (!options_.init) {
      return "this node's data directory is empty, and it was started without --init: it waits for "
             "a cluster that it can join";
    }
    const auto nodes = missing();
    return nodes.empty() ? std::string()
                         : fmt::format(
                               "the cluster is not formed yet: {} must greet with an empty "
                               "data directory first. One that is lost can be left out: "
                               "--init --without {}",
                               name_nodes(nodes), nodes.front().value());
  }
  const auto& group = find(kMetaPartition)->raft();
  const auto& voters = group.config().voters;
  const auto empty = voteless();
  std::vector<NodeId> gone;
  for (const auto node : voters) {
    const auto peer = peers_.find(node);
    if (node != options_.self && (peer == peers_.end() || !peer->second.up)) {
      gone.push_back(node);
    }
  }
  if (group.leader() || 2 * (voters.size() - empty.size() - gone.size()) > voters.size()) {
    return {};
  }
  if (!gone.empty()) {
    return fmt::format("{} of the {} voters {} down or cut off{}", name_nodes(gone), voters.size(),
                       gone.size() == 1 ? "is" : "are",
                       empty.empty() ? "" : "; without a vote: " + name_nodes(empty));
  }
  return fmt::format(
      "{} came with an empty data directory and no vote, so no majority of the {} voters has the "
      "data: bring back the old directories",
      name_nodes(empty), voters.size());
}

Error Replica::no_leader() const {
  const auto why = standstill();
  return {ErrorCode::kNoLeader, why.empty() ? why : why + "; nothing was done"};
}

Error Replica::not_formed() const {
  const auto why = standstill();
  return {ErrorCode::kLoading, why.empty() ? "the cluster is forming; try again in a moment" : why};
}

void Replica::tell_standstill() {
  if (now_.mono - started_ < 1s) {
    return;  // the others have had no time to greet
  }
  auto why = standstill();
  if (!why.empty() && why != told_standstill_) {
    note(LogLevel::kWarn, why);
  }
  told_standstill_ = std::move(why);
}

}  // namespace kvorum::node
