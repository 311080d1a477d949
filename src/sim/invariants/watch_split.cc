// How the invariants of a parent continue in its children (docs/internals/splits.md).
#include <fmt/format.h>

#include <utility>

#include "kv/machine/machine.h"
#include "sim/invariants/watch.h"

namespace kvorum::sim {

void Watch::on_switch(PartitionId parent, PartitionRange children,
                      const std::vector<NodeId>& voters) {
  if (is_replaced(parent)) {
    return;  // a survivor replays group 0
  }
  store::LogExtent first;
  for (const auto& [node, server] : servers_) {
    if (const auto log = *server->store().log(children[0]); server->in_service() && log.base) {
      first = log;
    }
  }
  auto& group = groups_[parent];
  for (const auto child : children) {
    group.children.push_back(child);
    begin_child(parent, child, first);
  }
  // A recovery may have deleted replicas since they reported.
  const auto* const seal = committed_entry(parent, first.base.next());
  if (recovered_at_ != Instant::max() &&
      (!first.base || seal == nullptr || seal->at <= recovered_at_)) {
    return;
  }
  check_seal(parent, first.base);
  for (const auto node : voters) {
    if (const auto& server = *servers_.at(node); seal != nullptr && server.wiped_at() < seal->at) {
      check_stored(server, parent, first.base);
    }
  }
}

void Watch::check_seal(PartitionId parent, Index applied) {
  groups_[parent].before_seal = applied;
  const auto* const seal = committed_entry(parent, applied.next());
  if (seal == nullptr || seal->applied_at != Instant::max()) {
    fail_(
        "children begin before the seal",
        fmt::format("those of partition {} begin at entry {}, and the next one {}", parent.value(),
                    applied.value(), seal == nullptr ? "is not committed" : "has been applied"));
  }
}

void Watch::check_stored(const Server& server, PartitionId parent, Index applied) {
  std::uint64_t keys = 0;
  WallMs log_time;
  for (const auto child : groups_[parent].children) {
    if (const auto base = server.store().durable().log(child)->base; base != applied || !base) {
      return fail_("every voter stores the children before the switch",
                   fmt::format("node {} has synced partition {} at entry {} instead of {}",
                               server.id().value(), child.value(), base.value(), applied.value()));
    }
    const auto digests = durable_digests(server, child);
    if (!digests) {
      return fail_("a stored state is whole",
                   fmt::format("the records of child {} on node {} do not match their digest",
                               child.value(), server.id().value()));
    }
    keys += digests->keys;
    log_time = digests->log_time;
  }
  if (digest_at(parent, applied, log_time).value_or(keys) != keys) {
    fail_("children have their parent's keys",
          fmt::format("those of partition {} on node {} differ from it at entry {}", parent.value(),
                      server.id().value(), applied.value()));
  }
}

void Watch::begin_child(PartitionId parent, PartitionId child, const store::LogExtent& first) {
  const auto& old = groups_[parent];
  auto& group = groups_[child];
  group.inherited = first.base;
  group.decided.assign(first.base.value(), {first.base_term});
  group.config = old.config;
  group.holders = old.holders;
  // check_stamp() then requires that the child continues the parent's log time.
  if (const auto last = last_committed(parent);
      last.first == first.base.next() && old.entries.contains(last)) {
    group.entries[{first.base, first.base_term}] = old.entries.at(last);
  }
  children_.insert(child);
  for (const auto& [node, server] : servers_) {
    auto& log = logs_[{node, child}] = Log{};
    log.incarnation = server->incarnation();
    log.started = logs_[{node, parent}].started;
    log.awaits_child = true;
    read_child(*server, child);
  }
}

// A child's first log is not written with the batches that follow() sees.
void Watch::read_child(const Server& server, PartitionId id) {
  if (auto& log = logs_[{server.id(), id}]; log.awaits_child) {
    const auto extent = *server.store().log(id);
    log.base = extent.base;
    log.base_term = extent.base_term;
    log.terms.clear();
    log.awaits_child = !server.running() || server.node().group(id) == nullptr;
  }
}

void Watch::check_split(const Server& server, PartitionId id) {
  const auto& group = groups_[id];
  const auto& node = server.node();
  if (group.before_seal && node.machine(id)->applied() > *group.before_seal) {
    fail_("a seal is never applied",
          fmt::format("node {} has applied entry {} of partition {}, whose children begin at {}",
                      server.id().value(), node.machine(id)->applied().value(), id.value(),
                      group.before_seal->value()));
  }
  if (group.inherited && node.group(id)->role() != raft::Role::kFollower &&
      logs_[{server.id(), id}].last() < group.inherited) {
    fail_("an empty child does not campaign",
          fmt::format("node {} does in partition {}", server.id().value(), id.value()));
  }
}

// No survivor has applied the switch, so none has opened the children.
void Watch::undo_switch(PartitionId parent) {
  const auto group = groups_.find(parent);
  if (group == groups_.end()) {
    return;  // it was itself a child of a lost switch
  }
  group->second.before_seal.reset();
  for (const auto child : std::exchange(group->second.children, {})) {
    undo_switch(child);
    partitions_.erase(child);
    children_.erase(child);
    groups_.erase(child);
    std::erase_if(logs_, [child](const auto& log) { return log.first.second == child; });
  }
}

}  // namespace kvorum::sim
