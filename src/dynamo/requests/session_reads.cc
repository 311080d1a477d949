// Reads of a session: which of the writes that it has seen are missing from the answers.
//
// Before a session's read is refused, it asks all nodes for the frontiers (frontier.h) of the
// replicas whose writes it seems to lack. A node that has received one of their writes, in any
// partition, also has a frontier that includes it.
#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "dynamo/convergence/history.h"
#include "dynamo/requests/reads.h"
#include "model/error_markers.h"

namespace kvorum::dynamo {

// Returns whether an answer is outstanding.
bool Reads::request_frontiers(const Partition& partition, std::uint64_t id, Read& read,
                              bool repeat) {
  if (KVORUM_MUTANT(kNoFrontiers)) {
    return false;
  }
  bool waits = false;
  for (const auto& [node, peer] : self_.peers.all()) {
    if (!peer.up || !partition.waits_for(node) ||
        std::ranges::count(read.frontiers_from, node) > 0) {
      continue;
    }
    waits = true;
    const bool is_first = std::ranges::count(read.frontiers_asked, node) == 0;
    if (is_first) {
      read.frontiers_asked.push_back(node);
    }
    if (is_first || repeat) {
      Message message = partition.make(MessageType::kFrontiers, node);
      message.id = id;
      message.known = *read.request.since;
      message.known.leave_out([&](const Context::Seen& seen) {
        return read.cover.of(seen.replica) >= seen.counter ||
               !partition.move.needs_cover(seen.replica, read.copied);
      });
      self_.outbox.send(std::move(message));
    }
  }
  return waits;
}

void Reads::on_frontiers(const Message& message) {
  Message answer;
  answer.type = MessageType::kFrontiersDone;
  answer.from = self_.id.node;
  answer.to = message.from;
  answer.partition = message.partition;
  answer.incarnation = self_.id.incarnation;
  answer.id = message.id;
  for (const auto& wanted : message.known.seen()) {
    if (wanted.replica == self_.id) {
      answer.frontiers.push_back(self_.frontiers.own());
    } else if (const Frontier* frontier = self_.frontiers.find(wanted.replica)) {
      answer.frontiers.push_back(*frontier);
    }
  }
  self_.outbox.send(std::move(answer));
}

void Reads::on_frontiers_done(const Message& message) {
  const auto at = reads_.find(message.id);
  if (at == reads_.end()) {
    return;
  }
  Read& read = *at->second;
  Partition* partition = partitions_.find(read.request.partition);
  if (partition == nullptr || read.writes_back || read.frontiers_asked.empty()) {
    return;
  }
  if (partition->fetches.add_if_cold(read.request.key)) {  // the read may repair the local record
    return partition->fetches.park(message);
  }
  if (std::ranges::count(read.frontiers_from, message.from) == 0) {
    read.frontiers_from.push_back(message.from);
  }
  // An older frontier than the newest known one may still prove more: it lists fewer writes.
  for (const Frontier& frontier : message.frontiers) {
    extend_cover(frontier, partition->config, read.cover);
  }
  judge(*partition, message.id, read);
}

// Whether no node is left that could have a frontier which reaches this write.
bool Reads::has_all_frontiers(const Read& read, const Dot& wanted) const {
  const Frontier* known = self_.frontiers.find(wanted.replica);
  if (KVORUM_MUTANT(kNoFrontiers) || (known != nullptr && known->counter >= wanted.counter)) {
    return true;
  }
  return std::all_of(partitions_.begin(), partitions_.end(), [&](const auto& item) {
    return std::ranges::all_of(item.second.owners.all(), [&](NodeId node) {
      return node == self_.id.node || std::ranges::count(read.frontiers_from, node) > 0 ||
             !item.second.waits_for(node);
    });
  });
}

// The makers of what its session has seen and none of those who answered has for certain.
template <class Visit>
void Reads::each_lacking(const Partition& partition, const Read& read, const Visit& visit) {
  if (!read.request.since || KVORUM_MUTANT(kForgetSession)) {
    return;
  }
  for (const auto& [replica, counter] : read.request.since->seen()) {
    if (partition.move.needs_cover(replica, read.copied) && read.cover.of(replica) < counter) {
      visit(replica);
    }
  }
}

bool Reads::lacks_seen(const Partition& partition, const Read& read) {
  bool lacks = read.request.since && read.copied < partition.config.complete;
  each_lacking(partition, read, [&lacks](ReplicaId) { lacks = true; });
  return lacks && !(KVORUM_MUTANT(kTrustTwo) && read.answers.size() > 1);
}

// Whom to ask next, if all who were asked have answered, and it was not enough: a maker of what is
// missing, or anybody.
std::optional<NodeId> Reads::first_lacking(const Partition& partition, const Read& read) const {
  if (read.answers.empty() || read.answers.size() < read.asked.size() ||
      !lacks_seen(partition, read)) {
    return std::nullopt;
  }
  std::optional<NodeId> first;
  bool makers = false;
  each_lacking(partition, read, [&](ReplicaId maker) {
    const NodeId node = maker.node;
    const bool can_tell = self_.peers.is_up(node) && !read.has_answered(node);
    if (!first || (can_tell && !makers)) {
      first = node;
      makers = can_tell;
    }
  });
  return first.value_or(partition.config.replicas.front());
}

// Whether the writes that are missing are all in tails of crashed replicas. The other replicas have
// answered, and have lost nothing since those writes, so the read has all that a client was told
// of. A move changes the witnesses, so no earlier tail counts after it.
bool Reads::lacks_only_tails(const Partition& partition, const Read& read) const {
  const PartitionConfig& config = partition.config;
  bool is_excused = config.phase == MovePhase::kStable && read.copied >= config.complete;
  each_lacking(partition, read, [&](ReplicaId maker) {
    const Frontier* frontier = self_.frontiers.find(maker);
    const auto is_heard = [&](NodeId node) {
      return read.has_answered(node) || (node == maker.node && !partition.waits_for(node));
    };
    const auto excuses = [&](const Frontier::Tail& tail) {
      return tail.partition == config.id && tail.after <= read.cover.of(maker) &&
             tail.witnesses == partition.witnesses(maker.node);
    };
    const bool has_crashed =
        !partition.waits_for(maker.node) || (maker != self_.id && !self_.peers.is_current(maker));
    is_excused = is_excused && has_crashed && std::ranges::all_of(config.replicas, is_heard) &&
                 frontier != nullptr && frontier->counter >= read.request.since->of(maker) &&
                 std::ranges::any_of(frontier->tails, excuses);
  });
  return is_excused;
}

// All within reach have answered, and do not have what its session has seen.
void Reads::refuse_stale(const Partition& partition, Read& read) {
  std::string makers;
  // Whether nobody is left who may have it: each replica has answered, or was given up.
  const auto& replicas = partition.owners.readable();
  const bool asked_all = std::all_of(replicas.begin(), replicas.end(), [&](NodeId node) {
    return read.has_answered(node) || !partition.waits_for(node);
  });
  if (asked_all && read.cover.of(kHistory) < read.request.since->of(kHistory)) {
    return finish(read, Ended::kRefused,
                  {ErrorCode::kLost,
                   "all replicas of this partition have lost their data since this session "
                   "began; start a new session (KV.SESSION NEW)"});
  }
  auto code = ErrorCode::kStale;
  each_lacking(partition, read, [&](ReplicaId maker) {
    if (maker == kHistory) {
      return;
    }
    makers += fmt::format("{}{}", makers.empty() ? "" : ", ", maker.node.value());
    const bool present = maker == self_.id || self_.peers.is_current(maker);
    if (present && read.has_answered(maker.node) && partition.config.phase == MovePhase::kStable) {
      code = ErrorCode::kToken;  // who made it would know
    } else if (code == ErrorCode::kStale && asked_all &&
               (!present || !partition.waits_for(maker.node)) &&
               has_all_frontiers(read, {maker, read.request.since->of(maker)})) {
      code = ErrorCode::kLost;
    }
  });
  if (makers.empty()) {
    return finish(read, Ended::kRefused,
                  {ErrorCode::kStale,
                   "no reachable replica has all data from before the last rebalancing or loss of "
                   "a disk; retry later"});
  }
  const auto* why = code == ErrorCode::kToken
                        ? "this session refers to {}{} that do not exist: its token "
                          "is invalid; start a new session (KV.SESSION NEW)"
                    : code == ErrorCode::kLost
                        ? "this session has seen {}{} that were lost; "
                          "start a new session (KV.SESSION NEW)"
                        : "this session has seen {}{} that no reachable replica is "
                          "known to have; retry later, or start a new session (KV.SESSION NEW)";
  finish(read, Ended::kRefused,
         {code, fmt::format(fmt::runtime(why), kMissingWritesMarker, makers)});
}

}  // namespace kvorum::dynamo
