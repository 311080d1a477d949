// The invariants of replicas that move, are deleted and return (docs/internals/placement.md).
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "raft/raft.h"
#include "sim/invariants/watch.h"

namespace kvorum::sim {

void Watch::check_new_config(const Server& server, PartitionId id, const raft::Config& config) {
  if (const auto before = logs_[{server.id(), id}].placement; config.placement < before) {
    fail_("placement numbers never fall",
          fmt::format("node {} takes partition {} from placement {} to {}", server.id().value(),
                      id.value(), before, config.placement));
  }
}

void Watch::check_vote_after_deletion(const Server& server, PartitionId id,
                                      const raft::Message& grant) {
  const auto& deleted = logs_[{server.id(), id}].deleted;
  const auto end = groups_[id].candidates[{grant.term, grant.to}];
  if (end < std::pair(deleted.last_term, deleted.last_index)) {
    fail_("deleted replicas keep their promises",
          fmt::format("node {} votes in partition {} for a log that ends at {}; it deleted one "
                      "that ended at {}",
                      server.id().value(), id.value(), end.second.value(),
                      deleted.last_index.value()));
  }
}

void Watch::check_placement(const Server& server, PartitionId id) {
  auto& log = logs_[{server.id(), id}];
  const auto reported = server.node().reported_term(id);
  if (const auto before = std::exchange(log.reported, reported); reported < before) {
    fail_("the newest report counts",
          fmt::format("node {} goes from term {} of partition {} back to term {}",
                      server.id().value(), before.value(), id.value(), reported.value()));
  }
  const auto* group = server.node().group(id);
  if (group == nullptr) {
    return log.is_open ? on_deleted(server, id) : void();
  }
  const auto kept = group->tombstone();
  const auto& deleted = log.deleted;
  log.is_open = true;
  log.placement = group->config().placement;
  log.vote = {kept.term, kept.vote};
  if (log.vote < std::pair(deleted.term, deleted.vote) ||
      std::pair(kept.last_term, kept.last_index) <
          std::pair(deleted.last_term, deleted.last_index)) {
    fail_("deleted replicas keep their promises",
          fmt::format("node {} has partition {} again with term {}, vote {} and last entry {}; it "
                      "deleted it with {}, {} and {}",
                      server.id().value(), id.value(), kept.term.value(), kept.vote.value(),
                      kept.last_index.value(), deleted.term.value(), deleted.vote.value(),
                      deleted.last_index.value()));
  }
}

void Watch::on_deleted(const Server& server, PartitionId id) {
  auto& log = logs_[{server.id(), id}];
  if (!log.is_given_up) {
    check_deletion(server, id);
  }
  ++deletions_;
  const auto old = std::exchange(log, Log{});
  const auto end = std::max(std::pair(old.deleted.last_term, old.deleted.last_index),
                            std::pair(old.at(old.last()), old.last()));
  log.deleted = {old.vote.first, old.vote.second, end.first, end.second};
  log.promised = old.promised;
  log.reported = old.reported;
  log.incarnation = old.incarnation;
  log.started = now_;
}

void Watch::check_deletion(const Server& server, PartitionId id) {
  const auto report = [&](const std::string& why) {
    fail_("only released replicas are deleted",
          fmt::format("node {} deletes partition {} {}", server.id().value(), id.value(), why));
  };
  const auto& group = groups_[id];
  // A new disk goes through old placements while the lost one is still listed as a voter.
  const bool disk_votes = !server.wiped() || group.config.disk(server.id()) == server.incarnation();
  if (disk_votes && has_node(group.config.voters, server.id())) {
    return report("while it is a voter in the newest committed configuration");
  }
  const auto keeps = [&](NodeId voter) {
    const auto& other = *servers_.at(voter);
    return other.wiped() || (voter != server.id() &&
                             on_disk(other.store().durable(), id, Index(group.decided.size()),
                                     group.decided.back().term));
  };
  if (has_node(group.deciders, server.id()) &&
      2 * std::ranges::count_if(group.deciders, keeps) <= std::ssize(group.deciders)) {
    return report(fmt::format("and leaves entry {} on a minority", group.decided.size()));
  }
  const auto followed = logs_[{server.id(), id}].placement;
  if (const auto known = server.placement(id).number; known < followed) {
    report(fmt::format("by placement {}, although its log has placement {}", known, followed));
  }
}

}  // namespace kvorum::sim
