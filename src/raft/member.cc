// Who belongs to the group, and who of them counts (Raft paper, section 6; thesis, chapter 4).
#include <algorithm>

#include "base/codec.h"
#include "base/mutant.h"
#include "model/cluster/members.h"
#include "raft/core.h"

namespace kvorum::raft {

namespace {

void put_ids(Bytes& out, const std::vector<NodeId>& ids) {
  put_varint(out, ids.size());
  for (const NodeId id : ids) {
    put_varint(out, id.value());
  }
}

// Ascending ids, none of them zero.
bool take_ids(Reader& reader, std::vector<NodeId>& ids) {
  ids.clear();
  const auto count = reader.varint();
  if (!reader.ok() || count > kMaxMembers) {
    return false;
  }
  for (std::uint64_t i = 0; i < count; ++i) {
    const auto raw = reader.varint();
    const NodeId id(static_cast<NodeId::rep>(raw));
    if (!reader.ok() || id.value() != raw || id <= (ids.empty() ? NodeId() : ids.back())) {
      return false;
    }
    ids.push_back(id);
  }
  return true;
}

constexpr std::uint64_t kFollowerLeasesFlag = 1;

bool holds(const std::vector<NodeId>& ids, NodeId id) {
  return std::binary_search(ids.begin(), ids.end(), id);
}

// Behind the lists, and only if there are any: the first release reads no such configuration.
void put_disks(Bytes& out, const Config& config) {
  if (!config.disks.empty() || config.placement != 0 || config.follower_leases) {
    put_varint(out, config.disks.size());
  }
  for (const auto& [id, disk] : config.disks) {
    put_varint(out, id.value());
    put_fixed(out, disk.value());
  }
}

bool take_disks(Reader& reader, Config& config) {
  config.disks.clear();
  const auto count = reader.rest().empty() ? 0 : reader.varint();
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    const auto raw = reader.varint();
    const NodeId id(static_cast<NodeId::rep>(raw));
    const Incarnation disk(reader.fixed<std::uint64_t>());
    if (id.value() != raw || !disk || !holds(config.voters, id) ||
        !config.disks.emplace(id, disk).second) {
      return false;
    }
  }
  return reader.ok();
}

// The encoding ends with the last field that is set.
bool take_options(Reader& reader, Config& config) {
  const bool has_placement = !reader.rest().empty();
  config.placement = has_placement ? reader.varint() : 0;
  config.follower_leases = reader.ok() && !reader.rest().empty();
  if (config.follower_leases) {
    return reader.varint() == kFollowerLeasesFlag && reader.done();
  }
  return reader.done() && has_placement == (config.placement != 0);
}

bool overlap(const std::vector<NodeId>& a, const std::vector<NodeId>& b) {
  return std::any_of(a.begin(), a.end(), [&](NodeId id) { return holds(b, id); });
}

}  // namespace

Bytes encode(const Config& config) {
  Bytes out;
  put_ids(out, config.voters);
  put_ids(out, config.outgoing);
  put_ids(out, config.learners);
  put_disks(out, config);
  if (config.placement != 0 || config.follower_leases) {
    put_varint(out, config.placement);
  }
  if (config.follower_leases) {
    put_varint(out, kFollowerLeasesFlag);
  }
  return out;
}

bool decode(ByteView bytes, Config& config) {
  Reader reader(bytes);
  return take_ids(reader, config.voters) && take_ids(reader, config.outgoing) &&
         take_ids(reader, config.learners) && take_disks(reader, config) &&
         take_options(reader, config) && !config.voters.empty() &&
         !overlap(config.voters, config.learners) && !overlap(config.outgoing, config.learners);
}

bool Raft::Core::is_voter(NodeId id) const {
  return holds(config().voters, id) || holds(config().outgoing, id);
}

bool Raft::Core::is_member(NodeId id) const { return is_voter(id) || holds(config().learners, id); }

// 0 until the host has reported it.
Incarnation Raft::Core::disk_of(NodeId id) const {
  const auto disk = disks_.find(id);
  return disk == disks_.end() ? Incarnation() : disk->second;
}

// Whether the disk that answers for the node is the one that this group goes by.
bool Raft::Core::trusts(NodeId id) const {
  const auto named = config().disk(id);
  return named ? disk_of(id) == named : !untrusted_.contains(id);
}

// Whether a voter's votes, acks and heartbeat replies count. The size of a quorum stays what it is.
bool Raft::Core::counts(NodeId id) const {
  if (KVORUM_MUTANT(kVoteWithoutDisk)) {
    return true;
  }
  if (!trusts(id)) {
    return false;
  }
  const auto peer = peers_.find(id);
  return peer == peers_.end() || !peer->second.lost_below;
}

bool Raft::Core::has_committed_vote() const {
  const auto self = options_.self;
  return can_stand() && std::ranges::all_of(configs_, [&](const auto& one) {
           return holds(one.second.voters, self) && one.second.disk(self) == config().disk(self);
         });
}

void Raft::Core::step(const Trust& trust) {
  const bool judged =
      trust.trusted ? untrusted_.erase(trust.peer) > 0 : untrusted_.insert(trust.peer).second;
  const auto before = std::exchange(disks_[trust.peer], trust.disk);
  if (!judged && before == trust.disk) {
    return;
  }
  trace("{} n{}", trusts(trust.peer) ? "trusts" : "does not trust", trust.peer.value());
  if (role_ == Role::kLeader && peers_.erase(trust.peer) > 0) {
    refresh_peers();  // another disk answers: what the one before acknowledged says nothing of it
  }
  advance_commit();
  if (trust.peer == options_.self && can_stand() && election_at_ == Instant::max()) {
    arm_election_timer();  // it was off: there was nothing to stand for
  }
}

// Thesis, 4.1: one change at a time, of one voter, and (Ongaro, raft-dev, 2015) only after an entry
// of this term is committed. A leader does not remove itself: it hands over first. A voter with
// another disk is another voter: the one has to go before the other comes.
bool Raft::Core::may_propose_config(ByteView payload) const {
  Config to;
  if (!decode(payload, to) || log_.commit() < first_own_ || configs_.back().first > log_.commit() ||
      !config().outgoing.empty() || !to.outgoing.empty() || !holds(to.voters, options_.self)) {
    return false;
  }
  std::vector<NodeId> changed;
  std::set_symmetric_difference(config().voters.begin(), config().voters.end(), to.voters.begin(),
                                to.voters.end(), std::back_inserter(changed));
  const bool swaps = std::any_of(to.voters.begin(), to.voters.end(), [&](NodeId id) {
    return holds(config().voters, id) && config().disk(id) != to.disk(id);
  });
  return changed.size() <= 1 && !swaps;
}

void Raft::Core::take_over(const Config& config, Term term, Now now) {
  CHECK(config.voters == std::vector{options_.self}, "one node takes over");
  now_ = now;
  become_follower(std::max(term, term_.next()), NodeId());
  // Only after a possible loss does a term begin with a configuration. Change feeds rely on that.
  may_be_rolled_back_ = false;
  append_own(EntryType::kConfig, share(encode(config)));
  become_candidate(true);
}

// Thesis, 4.1: a configuration rules from when it is in the log, committed or not.
void Raft::Core::note_config(const Entry& entry) {
  Config config;
  CHECK(decode(*entry.payload, config), "the configuration at {} is malformed",
        entry.index.value());
  CHECK_GT(entry.index, configs_.back().first);
  configs_.emplace_back(entry.index, std::move(config));
  trace("has a new configuration at {}", entry.index.value());
}

void Raft::Core::drop_configs_from(Index index) {
  while (configs_.size() > 1 && configs_.back().first >= index) {
    configs_.pop_back();
    trace("goes back to the configuration at {}", configs_.back().first.value());
  }
}

void Raft::Core::prune_configs() {
  while (configs_.size() > 1 && configs_[1].first <= log_.commit()) {
    configs_.erase(configs_.begin());
  }
}

// Leader: one Peer for each other member.
void Raft::Core::refresh_peers() {
  std::set<NodeId> members(config().voters.begin(), config().voters.end());
  members.insert(config().outgoing.begin(), config().outgoing.end());
  members.insert(config().learners.begin(), config().learners.end());
  members.erase(options_.self);
  std::erase_if(peers_, [&](const auto& item) { return !members.contains(item.first); });
  for (const NodeId id : members) {
    if (const auto [peer, is_new] = peers_.try_emplace(id, id, log_.last(), now_.mono); is_new) {
      peer->second.paced_through = log_.commit();
    }
  }
}

Peer* Raft::Core::find_peer(NodeId id) {
  const auto peer = peers_.find(id);
  return peer == peers_.end() ? nullptr : &peer->second;
}

std::vector<Progress> Raft::Core::progress() const {
  std::vector<Progress> out;
  for (const auto& [id, peer] : peers_) {
    out.push_back({id, peer.match, peer.next, to_string(peer.state), is_voter(id), trusts(id),
                   peer.lost_below.has_value(), peer.last_heard});
  }
  return out;
}

}  // namespace kvorum::raft
