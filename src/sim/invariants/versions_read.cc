// What answered reads must tell of.
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "sim/invariants/versions.h"

namespace kvorum::sim {

// Whether group 0 gave the node's replica up, as far as `server` knows.
bool Versions::is_fenced(const Server& server, NodeId node) {
  const auto* machine = server.node().machine(kMetaPartition);
  const auto row = machine == nullptr ? std::nullopt : machine->get(replica_row_key(node));
  const auto replica = row ? decode_replica(*row) : std::nullopt;
  return replica && replica->fenced;
}

// Fencing and rebalancing may give up a replica together with its writes.
void Versions::refused(const FreeRefusal& refusal, Instant now) const {
  const auto* keyspace = table_.find(ByteView(refusal.keyspace));
  if (keyspace == nullptr || !FreeLoad::in_session(refusal.keyspace) ||
      keyspace->placement.number != 0) {
    return;
  }
  for (const auto& [id, server] : servers_) {
    for (const auto& [node, life] : lives_) {
      if (server->running() && is_fenced(*server, node)) {
        return;
      }
    }
  }
  refusals_.check(refusal, now);
}

void Versions::note_held(Made& made, std::size_t replicas, Instant now) {
  if (made.version.deadline) {
    return;
  }
  if (made.held_by.empty()) {
    made.key->told.push_back(made.version.dot);
  }
  made.held_by.try_emplace(replicas, now);
}

// In a causal keyspace: of what the writer of a dropped tombstone had seen, what every replica knew
// of, but for replicas that are no more.
void Versions::check_absent(const Key& key, const FreeRead& read) const {
  const bool absent = std::all_of(key.at.begin(), key.at.end(),
                                  [](const auto& item) { return item.second.context.empty(); });
  if (!table_.find(key.keyspace)->causal || !absent || !read.has_seen || key.dropped.empty() ||
      read.sent <= key.dropped_at) {
    return;
  }
  auto known = key.dropped.begin()->second;
  for (const auto& [node, context] : key.dropped) {
    known.meet(context);
  }
  for (const auto& [replica, counter] : known.seen()) {
    const auto life = lives_.find(replica.node);
    if (life != lives_.end() && life->second.replica == replica.incarnation &&
        read.has_seen->of(replica) < counter) {
      fail_("who finds nothing has seen what was there",
            fmt::format("a read of {} does not tell of {}", key.name, told({replica, counter})));
    }
  }
}

// R + W > N: some replica that answered the read had seen each write that was acknowledged before
// the read began, unless all have lost it or were given up, or one has let it go. What R replicas
// were read to have, they have from then on, too.
void Versions::answered(const FreeRead& read, Instant now) {
  const auto found = by_name_.find({read.keyspace, read.key});
  if (found == by_name_.end() || read.refilling) {
    return;
  }
  auto& key = *found->second;
  check_absent(key, read);
  for (const auto& dot : key.dots) {
    if (made_.at(dot).let_go || !stands_somewhere(key, dot)) {
      auto& since = exempt_since_.try_emplace(dot, read.sent).first->second;
      since = std::min(since, read.sent);
    }
  }
  const auto& keyspace = *table_.find(key.keyspace);
  // Clients count as if there were as many replicas as there may come to be.
  const auto replicas = options_.nodes < 3 ? options_.nodes : std::max(keyspace.n, Keyspace().n);
  for (const auto& dot : key.told) {
    const auto& made = made_.at(dot);
    for (const auto& [count, since] : made.held_by) {
      if (!made.let_go && since < read.sent && std::cmp_greater(count + read.r, replicas) &&
          !tells_of(key, read, made) && stands_somewhere(key, dot)) {
        fail_("R + W > N",
              fmt::format("a read of {} with r={} tells nothing of {}, of which {} replicas were "
                          "known to have it before",
                          read.key, read.r, told(dot), count));
      }
    }
  }
  for (const auto& dot : key.dots) {
    auto& made = made_.at(dot);
    const auto& version = made.version;
    if (read.has_seen ? read.has_seen->covers(dot)
                      : !version.deleted && version.value == read.value) {
      note_held(made, read.r, now);
    }
  }
}

std::optional<Instant> Versions::lost_at(const HistoryRecord& write, std::optional<Dot> dot) const {
  if (const auto found = write.value ? by_value_.find(*write.value) : by_value_.end();
      found != by_value_.end()) {
    dot = found->second;
  }
  if (!dot || !made_.contains(*dot)) {  // replaced in the iteration that created it, so not tracked
    return Instant(Duration(write.start_ns));
  }
  const auto since = exempt_since_.find(*dot);
  return since == exempt_since_.end() ? std::nullopt : std::optional(since->second);
}

// Whether what was read has seen that version, or won over it.
bool Versions::tells_of(const Key& key, const FreeRead& read, const Made& made) const {
  if (read.has_seen) {
    return read.has_seen->covers(made.version.dot);
  }
  if (key.conflict != Conflict::kLww || (read.value && !by_value_.contains(*read.value))) {
    return true;  // one cannot tell; a value may be replaced within the turn that made it
  }
  const auto order = [](const dynamo::Sibling& sibling) {
    return std::tie(sibling.stamp, sibling.dot);
  };
  return std::any_of(key.dots.begin(), key.dots.end(), [&](const Dot& dot) {
    const auto& version = made_.at(dot).version;
    // A delete may be replaced within its turn, too: by what won over the version then.
    const bool is_it = read.value ? !version.deleted && version.value == *read.value
                                  : version.deleted || dot != made.version.dot;
    return is_it && order(version) >= order(made.version);
  });
}

}  // namespace kvorum::sim
