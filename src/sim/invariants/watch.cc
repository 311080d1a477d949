#include "sim/invariants/watch.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/check.h"
#include "base/checksum.h"
#include "model/clock_offset.h"
#include "node/replication/ordered/checkpoint/tombstones.h"
#include "node/replication/ordered/integrity/integrity.h"
#include "node/replication/ordered/series.h"

namespace kvorum::sim {
namespace {

constexpr std::uint64_t kRemembered = 4096;  // entries whose bytes are compared, behind the last

}  // namespace

std::uint64_t Watch::sum_of(const Entry& entry) {
  return checksum(*entry.payload) ^ static_cast<std::uint64_t>(entry.stamp.value());
}

bool Watch::on_disk(const store::Store& store, PartitionId id, Index index, Term term) {
  const auto extent = store.log(id);
  if (index < extent->base) {
    return true;  // part of its rows
  }
  const auto held = store.term_at(id, index);
  return held && *held == term;
}

void Watch::started(const Server& server, Instant now) {
  generations_.on_start(server);
  node::Tombstones tombstones;
  CHECK(tombstones.open(server.store()).has_value(), "the node has just read them");
  for (const auto id : partitions_) {
    auto& log = logs_[{server.id(), id}];
    const bool is_same_disk = server.incarnation() == log.incarnation && !server.runs_on_copy();
    const bool is_open = server.node().group(id) != nullptr;
    const auto promised = is_same_disk && (is_open || !is_replaced(id)) ? log.promised : Term();
    const auto term = std::max(server.store().hard_state(id)->term, tombstones.of(id).term);
    if (term < promised) {
      fail_("durable promises",
            fmt::format("node {} comes back in term {} of partition {}; it acted in term {}",
                        server.id().value(), term.value(), id.value(), promised.value()));
    }
    log = Log{};
    log.promised = promised;
    log.incarnation = server.incarnation();
    log.started = now;
    log.deleted = tombstones.of(id);
    log.is_open = is_open;
    log.awaits_child = !is_open && groups_[id].inherited;
    const auto extent = server.store().log(id);
    log.base = extent->base;
    log.base_term = extent->base_term;
    for (auto index = extent->first(); index <= extent->last; index = index.next()) {
      log.terms.push_back(*server.store().term_at(id, index));
    }
  }
}

void Watch::turn(const Server& server, const node::Output& out, Instant now) {
  now_ = now;
  compactions_.clear();
  if (!out.fatal.empty() && server.store().healthy() && !server.short_scans().has_struck() &&
      !server.runs_on_copy()) {
    fail_("a good disk holds what was written",
          fmt::format("node {} stops: {}", server.id().value(), out.fatal));
  }
  if (server.short_scans().was_trusted()) {
    fail_("short scans are detected",
          fmt::format("node {} takes a part of a partition for all of it", server.id().value()));
  }
  for (const auto id : children_) {
    read_child(server, id);
  }
  for (const auto& job : out.disk) {
    if (const auto* write = std::get_if<node::WriteJob>(&job)) {
      for (const auto& operation : write->batch.operations) {
        follow(server, operation);
        generations_.on_write(server, operation);
      }
    }
  }
  if (const auto id = generations_.check(server); id && id != corrupted_) {
    fail_("a stored state is whole",
          fmt::format("the records of partition {} on node {} do not match their digest",
                      id->value(), server.id().value()));
  }
  server.node().check_schedule();
  for (const auto& message : out.messages) {
    check_message(server, message);
  }
  for (const auto id : partitions_) {
    if (const auto* group = server.node().group(id)) {
      if (group->role() == raft::Role::kLeader) {
        check_leader(server, id, group->term());
      }
      check_commit(server, id);
      check_split(server, id);
      is_replaced(id) ? void() : check_state(server, id);
    }
    if (server.options().placed != 0 && !is_replaced(id)) {
      check_placement(server, id);
    }
  }
  check_alarms(server, out);
}

// Simulated disks report their damage as errors, so only a corrupted replica may differ.
void Watch::check_alarms(const Server& server, const node::Output& out) {
  for (const auto& line : out.log) {
    const bool is_wrong_copy =  // only a short scan excuses one
        line.event == node::LogEvent::kWrongSplitCopy && server.options().short_scan_percent == 0;
    if (!corrupted_ && (is_wrong_copy || line.event == node::LogEvent::kWrongKeysInMemory)) {
      fail_("children have their parent's keys",
            fmt::format("node {}: {}", server.id().value(), line.text));
    }
    if (!line.text.starts_with(node::kAlarmPrefix)) {
      continue;
    }
    first_alarm_ = first_alarm_ ? first_alarm_ : server.id();
    if (!corrupted_ || !line.text.starts_with(fmt::format("{}partition {}:", node::kAlarmPrefix,
                                                          corrupted_->value()))) {
      fail_("state machine safety", fmt::format("node {}: {}", server.id().value(), line.text));
    }
  }
}

void Watch::follow(const Server& server, const store::Operation& operation) {
  if (const auto* appended = std::get_if<store::AppendLog>(&operation)) {
    append(server, *appended);
  } else if (const auto* truncated = std::get_if<store::TruncateLog>(&operation)) {
    auto& log = logs_[{server.id(), truncated->partition}];
    if (truncated->from <= log.commit) {
      fail_(
          "committed entries stay",
          fmt::format("node {} drops its entry {} of partition {}, which it knew to be committed",
                      server.id().value(), truncated->from.value(), truncated->partition.value()));
    } else if (truncated->from <= log.last()) {
      log.terms.resize(truncated->from - log.base - 1);
    }
  } else if (const auto* reset = std::get_if<store::ResetLog>(&operation)) {
    auto& log = logs_[{server.id(), reset->partition}];
    log.base = reset->base;
    log.base_term = reset->base_term;
    log.terms.clear();
    ++snapshots_;
  } else if (const auto* compaction = std::get_if<store::CompactLog>(&operation)) {
    compactions_.push_back(*compaction);
  }
}

void Watch::append(const Server& server, const store::AppendLog& append) {
  auto& log = logs_[{server.id(), append.partition}];
  auto& entries = groups_[append.partition].entries;
  groups_[append.partition].holders.insert(server.id());
  for (const auto& entry : append.entries) {
    if (entry.type == EntryType::kRows) {
      continue;  // a leaderless partition's, and nobody else's
    }
    if (entry.index > log.last().next() || entry.index <= log.base) {
      return fail_("log order", fmt::format("node {} appends entry {} of partition {} behind {}",
                                            server.id().value(), entry.index.value(),
                                            append.partition.value(), log.last().value()));
    }
    if (entry.index <= log.commit) {
      return fail_("committed entries stay",
                   fmt::format("node {} replaces its committed entry {} of partition {}",
                               server.id().value(), entry.index.value(), append.partition.value()));
    }
    log.terms.resize(entry.index - log.base - 1);
    log.terms.push_back(entry.term);
    const auto sum = sum_of(entry);
    const auto part = node::SeriesPart::of(entry).value_or(node::SeriesPart{});
    const auto [known, fresh] = entries.try_emplace(
        {entry.index, entry.term}, Seen{sum, entry.stamp, now_, entry.type, part.first, part.last});
    if (fresh) {
      check_stamp(server, append.partition, entry);
      has_clock_step_ = has_clock_step_ || ClockStep::of(entry).has_value();
      if (entry.type == EntryType::kConfig && raft::decode(*entry.payload, known->second.config)) {
        check_new_config(server, append.partition, known->second.config);
      }
    } else if (known->second.sum != sum) {
      return fail_("log matching",
                   fmt::format("two entries {} of term {} in partition {}", entry.index.value(),
                               entry.term.value(), append.partition.value()));
    }
  }
  while (entries.size() > kRemembered) {
    entries.erase(entries.begin());
  }
}

// Since the entry before it. A leader that has started since then may have found nobody who knew.
void Watch::check_stamp(const Server& server, PartitionId id, const Entry& entry) {
  const auto& log = logs_[{server.id(), id}];
  const auto& entries = groups_[id].entries;
  const auto before = entries.find({entry.index.prev(), log.at(entry.index.prev())});
  if (before == entries.end() || log.started > before->second.at) {
    return;
  }
  // A recovery's first entry in a group that never had a leader has at best an estimated time.
  if (entry.index == Index(2) && before->second.at >= recovered_at_ &&
      before->second.config.voters == std::vector{server.id()}) {
    return;
  }
  // A survivor that has restarted writes the recovery's configuration before it knows the time.
  if (const auto index = entry.index.prev().prev();
      before->second.type == EntryType::kConfig && index >= log.base) {
    const auto earlier = entries.find({index, log.at(index)});
    if (earlier != entries.end() && log.started > earlier->second.at) {
      return;
    }
  }
  const auto passed = (now_ - before->second.at) / 1ms;
  const auto moved = entry.stamp - before->second.stamp;
  if (moved > 2 * passed + kClockSlackMs || moved < passed / 2 - kClockSlackMs) {
    fail_("log time passes as time does",
          fmt::format("entry {} of partition {}, by node {}, is stamped {} ms behind the one "
                      "before it, after {} ms",
                      entry.index.value(), id.value(), server.id().value(), moved, passed));
  }
}

void Watch::vote(PartitionId id, Term term, const Server& voter, NodeId candidate) {
  const auto [known, fresh] =
      groups_[id].votes.try_emplace({term, voter.id(), voter.incarnation()}, candidate);
  if (!fresh && known->second != candidate) {
    fail_("election safety",
          fmt::format("node {} votes for {} and {} in term {} of partition {}", voter.id().value(),
                      known->second.value(), candidate.value(), term.value(), id.value()));
  }
}

void Watch::check_message(const Server& server, const node::Output::PeerMessage& sent) {
  const auto& message = sent.message;
  const bool acts = message.type == raft::MessageType::kVoteReply ||
                    message.type == raft::MessageType::kAppendReply;
  if (acts && !message.reject) {
    auto& promised = logs_[{server.id(), sent.partition}].promised;
    promised = std::max(promised, message.term);
  }
  switch (message.type) {
    case raft::MessageType::kVote:
      groups_[sent.partition].candidates[{message.term, server.id()}] = {message.log_term,
                                                                         message.log_index};
      return vote(sent.partition, message.term, server, server.id());
    case raft::MessageType::kVoteReply:
      if (!message.reject) {
        vote(sent.partition, message.term, server, message.to);
        check_vote_after_deletion(server, sent.partition, message);
      }
      return;
    case raft::MessageType::kAppend:
      note_offer(server, sent.partition, message);
      [[fallthrough]];
    case raft::MessageType::kHeartbeat:
    case raft::MessageType::kSnapshot:
      return check_leader(server, sent.partition, message.term);
    case raft::MessageType::kAppendReply:
      if (!message.reject) {
        check_acknowledgement(server, sent.partition, message);
      }
      return;
    default:
      return;
  }
}

// Its disk holds the log up to that entry, and the entry is the one that the leader has there.
void Watch::check_acknowledgement(const Server& server, PartitionId id,
                                  const raft::Message& message) {
  const auto index = message.log_index;
  const auto& disk = server.store().durable();
  if (disk.log(id)->last < index) {
    return fail_(
        "durable acknowledgements",
        fmt::format("node {} acknowledges entry {} of partition {}; its disk holds up to {}",
                    server.id().value(), index.value(), id.value(), disk.log(id)->last.value()));
  }
  const auto leader = groups_[id].leaders.find(message.term);
  if (leader == groups_[id].leaders.end()) {
    return;
  }
  const auto& log = logs_[{leader->second, id}];
  if (log.led == message.term && log.holds(index) && !on_disk(disk, id, index, log.at(index))) {
    fail_("durable acknowledgements",
          fmt::format("node {} acknowledges entry {} of partition {} in term {}; its disk does not "
                      "hold the leader's, of term {}",
                      server.id().value(), index.value(), id.value(), message.term.value(),
                      log.at(index).value()));
  }
}

void Watch::check_leader(const Server& server, PartitionId id, Term term) {
  auto& group = groups_[id];
  const auto [known, fresh] = group.leaders.try_emplace(term, server.id());
  if (known->second != server.id()) {
    return fail_("election safety",
                 fmt::format("nodes {} and {} lead partition {} in term {}", known->second.value(),
                             server.id().value(), id.value(), term.value()));
  }
  if (!fresh) {
    return;
  }
  ++elections_;
  const auto& log = logs_[{server.id(), id}];
  for (auto index = log.base.next(); index.value() <= group.decided.size(); index = index.next()) {
    // Late votes can elect a leader after the leader of a later term has committed more.
    const auto& decided = group.decided[index.value() - 1];
    if (decided.committed_in < term && (!log.holds(index) || log.at(index) != decided.term)) {
      return fail_("leader completeness",
                   fmt::format("node {} leads partition {} in term {} without entry {}, which was "
                               "committed in term {}",
                               server.id().value(), id.value(), term.value(), index.value(),
                               decided.committed_in.value()));
    }
  }
}

void Watch::check_commit(const Server& server, PartitionId id) {
  auto& log = logs_[{server.id(), id}];
  const auto commit = server.node().group(id)->commit();
  if (commit > log.last()) {
    return fail_("commitment",
                 fmt::format("node {} counts entry {} of partition {} as committed; it holds {}",
                             server.id().value(), commit.value(), id.value(), log.last().value()));
  }
  const auto& group = *server.node().group(id);
  const bool led = group.role() == raft::Role::kLeader && log.led == group.term();
  log.led = group.role() == raft::Role::kLeader ? group.term() : Term();
  if (led && commit > log.commit && log.at(commit) != group.term()) {
    fail_("commitment",
          fmt::format("the leader of term {} of partition {} counts for entry {} of "
                      "term {}",
                      group.term().value(), id.value(), commit.value(), log.at(commit).value()));
  }
  for (auto index = std::max(log.commit.next(), log.base); index <= commit; index = index.next()) {
    if (index) {
      decide(server, id, index, log.at(index));
    }
  }
  log.commit = std::max(log.commit, commit);
  log.voters = group.config().voters;
}

std::pair<Index, Term> Watch::last_committed(PartitionId id) const {
  const auto group = groups_.find(id);
  if (group == groups_.end() || group->second.decided.empty()) {
    return {};
  }
  return {Index(group->second.decided.size()), group->second.decided.back().term};
}

const Watch::Decided* Watch::committed_entry(PartitionId id, Index index) const {
  const bool is_committed = index && index <= last_committed(id).first;
  return is_committed ? &groups_.at(id).decided[index.value() - 1] : nullptr;
}

void Watch::decide(const Server& server, PartitionId id, Index index, Term term) {
  auto& decided = groups_[id].decided;
  if (index.value() <= decided.size()) {
    if (decided[index.value() - 1].term != term) {
      fail_("state machine safety",
            fmt::format("entry {} of partition {} was committed in term {}; node {} "
                        "commits one of term {}",
                        index.value(), id.value(), decided[index.value() - 1].term.value(),
                        server.id().value(), term.value()));
    }
    return;
  }
  if (index.value() != decided.size() + 1) {
    return fail_("commitment",
                 fmt::format("node {} commits entry {} of partition {} after {}",
                             server.id().value(), index.value(), id.value(), decided.size()));
  }
  decided.push_back({term, now_, server.node().group(id)->term()});
  ++committed_;
  follow_committed(groups_[id], index, term);
  if (!is_replaced(id)) {  // or else the nodes that acknowledged it may have dropped their logs
    check_durability(server, id, index, term);
  }
  std::erase_if(groups_[id].offers, [index](const Offer& offer) { return offer.index <= index; });
}

// The turn that made the offer may also have begun the next configuration.
void Watch::note_offer(const Server& server, PartitionId id, const raft::Message& append) {
  if (!append.offer) {
    return;
  }
  auto& offers = groups_[id].offers;
  offers.push_back({append.to, append.offer, logs_[{server.id(), id}].voters});
  if (const auto* group = server.node().group(id)) {
    offers.push_back({append.to, append.offer, group->config().voters});
  }
}

void Watch::check_durability(const Server& server, PartitionId id, Index index, Term term) {
  const auto holds = [&](NodeId voter) {
    const auto& other = *servers_.at(voter);
    // An acknowledgement may be older than the loss of the disk that it spoke of.
    const auto* lost = other.lost_store();
    return on_disk(other.store().durable(), id, index, term) ||
           (lost != nullptr && on_disk(lost->durable(), id, index, term));
  };
  // The turn that committed it may also have begun the next configuration. A follower's own
  // configuration may be newer than that of its offer.
  auto& group = groups_[id];
  const auto& voters = server.node().group(id)->config().voters;
  const auto& before = logs_[{server.id(), id}].voters;
  std::vector<const std::vector<NodeId>*> candidates = {&voters, &before};
  for (const auto& offer : group.offers) {
    if (offer.to == server.id() && offer.index >= index) {
      candidates.push_back(&offer.voters);
    }
  }
  committed_by_offer_ += candidates.size() > 2 ? 1 : 0;
  const auto deciders = std::ranges::find_if(candidates, [&](const auto* one) {
    return 2 * std::ranges::count_if(*one, holds) > std::ssize(*one);
  });
  if (deciders == candidates.end()) {
    return fail_("durable commitment",
                 fmt::format("entry {} of partition {} is committed by node {} on {} of {} disks",
                             index.value(), id.value(), server.id().value(),
                             std::ranges::count_if(voters, holds), voters.size()));
  }
  group.deciders = **deciders;
}

void Watch::follow_committed(Group& group, Index index, Term term) {
  const auto found = group.entries.find({index, term});
  const auto seen = found != group.entries.end() ? found->second : Seen{};
  if (found != group.entries.end()) {
    group.decided.back().sum = seen.sum;
  }
  if (seen.type == EntryType::kConfig) {
    group.config = seen.config;
  }
  const bool continues = seen.series_first && seen.series_first < index;
  group.decided.back().continues_series = continues;
  series_ += seen.series_last == index ? 1 : 0;
  discarded_series_ += group.has_open_series && !continues ? 1 : 0;
  group.has_open_series = seen.series_last > index;
}

void Watch::check_state(const Server& server, PartitionId id) {
  auto& log = logs_[{server.id(), id}];
  const auto& machine = *server.node().machine(id);
  const auto applied = machine.applied();
  // A child is locked at its first index until it has its keys.
  if (applied == log.applied || (applied == groups_[id].inherited && machine.is_locked())) {
    return;
  }
  if (applied < log.applied || applied > server.node().group(id)->commit()) {
    return fail_("order of application",
                 fmt::format("node {} has applied {} of partition {} after {}, with {} committed",
                             server.id().value(), applied.value(), id.value(), log.applied.value(),
                             server.node().group(id)->commit().value()));
  }
  log.applied = applied;
  auto& decided = groups_[id].decided;
  if (applied.value() > decided.size()) {
    return fail_("order of application",
                 fmt::format("node {} has applied entry {} of partition {}, of which {} are known "
                             "to be committed",
                             server.id().value(), applied.value(), id.value(), decided.size()));
  }
  if (applied.value() < decided.size() && decided[applied.value()].continues_series) {
    return fail_("a series is applied whole",
                 fmt::format("node {} has stopped at entry {} of partition {}, inside a series",
                             server.id().value(), applied.value(), id.value()));
  }
  for (auto i = applied.value(); i > 0 && decided[i - 1].applied_at == Instant::max(); --i) {
    decided[i - 1].applied_at = now_;
  }
  auto& state = decided[applied.value() - 1];
  // Where the next entry's script was tried, log time is its own already, and some rows are gone.
  const auto time = machine.log_time();
  if (!state.has_digest || time < state.log_time) {
    state.digest = machine.digest();
    state.keys = machine.size();
    state.log_time = time;
    state.has_digest = true;
  } else if (time == state.log_time && state.digest != machine.digest() && id != corrupted_) {
    fail_("state machine safety",
          fmt::format("behind entry {} of partition {} node {} holds another "
                      "state than a node before it",
                      applied.value(), id.value(), server.id().value()));
  }
}

}  // namespace kvorum::sim
