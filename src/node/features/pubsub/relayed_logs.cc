#include "node/features/pubsub/relayed_logs.h"

#include <algorithm>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"
#include "node/features/pubsub/lag_monitor.h"

namespace kvorum::node {

RelayedLogs::RelayedLogs(const Runtime& runtime, ClientMemory& memory, const Partitions& partitions,
                         Subscriptions& local, Relay& relay)
    : runtime_(runtime),
      partitions_(partitions),
      local_(local),
      relay_(relay),
      pending_(memory, backlog_limit(runtime.options().memory_budget)),
      held_(memory.shared(), MemoryKind::kOutput),
      recent_(memory.shared(), MemoryKind::kSubscriptions) {
  relay.on_logged_record([this](const RelayRecord& record) { receive(record, false); });
}

RelayedLogs::Source& RelayedLogs::follow(const Partition& partition) {
  const auto id = partition.id();
  const auto term = partition.machine().applied_term();
  const auto [entry, is_first] = sources_.try_emplace(id);
  auto& source = entry->second;
  if (is_first && covers(partition)) {  // nothing is known of the entries that it had applied
    source = {term, term, RecentChannels({term, partition.machine().applied()})};
  }
  source.is_covered = source.is_covered || covers(partition) || partition.is_incomplete();
  if (partition.raft().role() == raft::Role::kLeader) {
    const bool is_new = source.led.insert(partition.raft().term()).second;
    if (is_new &&
        source.applied == partition.raft().term()) {  // a repair has skipped its own entries
      source.relays = true;
      queue({.type = RelayRecord::Type::kTermBegin, .number = source.applied.value()}, id,
            source.applied);
    }
  }
  if (term > source.applied) {
    if (source.relays) {
      queue({RelayRecord::Type::kTermEnd}, id, source.applied);
    }
    source.applied = term;
    source.led.erase(source.led.begin(), source.led.lower_bound(term));
    source.relays = source.led.contains(term);
    if (source.relays) {
      const auto recent = source.recent.encode();
      queue({.type = RelayRecord::Type::kTermBegin,
             .payload = recent,
             .number = source.with_messages.value()},
            id, term);
    }
  }
  return source;
}

void RelayedLogs::add(const Partition& partition, const Publication& message) {
  auto& source = follow(partition);
  if (!local_.wants(message) && !relay_.is_wanted(message)) {
    return;
  }
  source.with_messages = source.applied;
  source.recent.add(message, {source.applied, partition.machine().applied()});
  if (source.relays) {
    queue({RelayRecord::Type::kLogged, message.kind, message.channel, message.payload},
          partition.id(), source.applied);
  }
}

void RelayedLogs::queue(RelayRecord record, PartitionId id, Term term) {
  record.partition = id.value();
  record.term = term.value();
  relay_.send_logged(record);
  const bool is_message = record.type == RelayRecord::Type::kLogged;
  if (is_message && !local_.wants({record.kind, record.name, record.payload})) {
    return;
  }
  if (is_message && pending_.is_full()) {
    has_dropped_ = true;
  } else {
    pending_.add(record);
  }
}

void RelayedLogs::flush() {
  if (std::exchange(has_dropped_, false)) {
    local_.disconnect_all("too many messages were published at once");
  }
  while (const auto id = due_early_records()) {
    release_early_records(*id);
  }
  const auto records = pending_.take();
  RelayRecord record;
  for (Reader reader(records); decode(reader, record);) {
    receive(record, true);
  }
}

void RelayedLogs::tick() {
  std::erase_if(sources_,
                [this](const auto& entry) { return partitions_.find(entry.first) == nullptr; });
  std::size_t bytes = 0;
  for (auto& [id, source] : sources_) {
    if (!source.led.empty()) {
      const auto& partition = *partitions_.find(id);
      report_progress(partition, follow(partition));
    }
    if (source.recent.memory_bytes() > 0 && local_.empty() && !relay_.has_subscribers()) {
      const auto& machine = partitions_.find(id)->machine();
      source.recent = RecentChannels({machine.applied_term(), machine.applied()});
    }
    bytes += source.recent.memory_bytes();
  }
  recent_.set(bytes);
  release_all();
}

void RelayedLogs::report_progress(const Partition& partition, Source& source) {
  const auto applied = partition.machine().applied();
  const auto now = runtime_.now().mono;
  const bool is_due = source.reported < applied || now >= source.repeat_at;
  if (source.relays && is_due && is_between_entries(partition) &&
      (!local_.empty() || relay_.has_subscribers())) {
    source.reported = applied;
    source.repeat_at = now + kProgressRepeatInterval;
    queue({.type = RelayRecord::Type::kProgress, .number = applied.value()}, partition.id(),
          source.applied);
  }
}

bool RelayedLogs::is_handing_over() const {
  return relay_.has_subscribers() && std::ranges::any_of(sources_, [this](const auto& entry) {
           const auto* const partition = partitions_.find(entry.first);
           return partition != nullptr && partition->raft().role() != raft::Role::kLeader &&
                  !entry.second.led.empty();
         });
}

bool RelayedLogs::needs(const Partition& partition) const {
  const auto found = sources_.find(partition.id());
  if (found == sources_.end()) {
    return !covers(partition);
  }
  const auto& source = found->second;
  return !(source.is_covered || covers(partition)) ||
         (!source.led.empty() && *source.led.rbegin() >= partition.machine().applied_term());
}

void RelayedLogs::before_deletion(const Partition& partition) {
  if (sources_.contains(partition.id())) {
    report_progress(partition, follow(partition));
  }
}

void RelayedLogs::before_switch(const Partition& parent, PartitionRange children) {
  if (!sources_.contains(parent.id())) {
    return;
  }
  if (const auto& source = follow(parent); source.relays) {
    for (const auto child : children) {
      queue({RelayRecord::Type::kTermEnd}, child, source.applied);
    }
  }
}

void RelayedLogs::release_all() {
  for (auto& [id, stream] : streams_) {
    release(stream);
  }
}

bool RelayedLogs::precedes_placement(PartitionId id) const {
  const auto* const replica = partitions_.find(id);
  return replica != nullptr && replica->follows_log() && !covers(*replica);
}

bool RelayedLogs::hold_if_early(const RelayRecord& record, bool is_own) {
  const PartitionId id(record.partition);
  auto early = early_.find(id);
  if (early == early_.end()) {
    if (record.type != RelayRecord::Type::kLogged || !precedes_placement(id) ||
        !local_.wants({record.kind, record.name, record.payload})) {
      return false;
    }
    early = early_.emplace(id, EarlyRecords{runtime_.now().mono + kLaggingReplicaTimeout}).first;
  }
  auto& records = early->second.records;
  const auto before = records.size();
  put_fixed(records, static_cast<std::uint8_t>(is_own));
  encode(record, records);
  held_.add(records.size() - before);
  return true;
}

std::optional<PartitionId> RelayedLogs::due_early_records() const {
  for (const auto& [id, early] : early_) {
    if (!precedes_placement(id) || runtime_.now().mono >= early.deadline ||
        held_.bytes() >= kMaxHeldBytes) {
      return id;
    }
  }
  return std::nullopt;
}

void RelayedLogs::release_early_records(PartitionId id) {
  const auto records = std::move(early_.extract(id).mapped().records);
  held_.subtract(records.size());
  const auto* const replica = partitions_.find(id);
  const bool has_caught_up = replica != nullptr && covers(*replica);
  for (Reader reader(records); !reader.rest().empty();) {
    const bool is_own = reader.fixed<std::uint8_t>() != 0;
    RelayRecord record;
    const bool is_decoded = decode(reader, record);
    CHECK(is_decoded, "a held record is malformed");
    if (has_caught_up || record.type != RelayRecord::Type::kLogged) {
      receive(record, is_own);
    } else {
      const Publication message{record.kind, record.name, record.payload};
      local_.disconnect_receivers({&message, 1}, "this node's replica is too far behind");
    }
  }
}

void RelayedLogs::receive(const RelayRecord& record, bool is_own) {
  if (hold_if_early(record, is_own)) {
    return;
  }
  auto& stream = streams_[PartitionId(record.partition)];
  const Term term(record.term);
  if (record.type == RelayRecord::Type::kLogged) {
    receive_message(stream, record, is_own);
    if (held_.bytes() < kMaxHeldBytes) {
      return;  // it closes no gap
    }
  } else if (record.type == RelayRecord::Type::kTermBegin) {
    stream.held[term] = {Term(record.number),
                         runtime_.now().mono + kTermEndTimeout,
                         RecentChannels::decode(record.payload),
                         {},
                         is_own};
  } else if (record.type == RelayRecord::Type::kProgress) {
    stream.progress[term] = Index(record.number);
    if (stream.held.empty() && term > stream.ended) {  // this node has started during the term
      stream.ended = term.prev();
    }
  } else if (const auto held = stream.held.find(term); held != stream.held.end()) {
    held->second.has_ended = true;
  } else {
    stream.ended = std::max(stream.ended, term);
  }
  release(stream);
}

void RelayedLogs::receive_message(Stream& stream, const RelayRecord& record, bool is_own) {
  const Publication message{record.kind, record.name, record.payload};
  if (!local_.wants(message)) {
    return;
  }
  if (Term(record.term) <= stream.ended) {
    local_.disconnect_receivers({&message, 1}, "a message arrived out of order");
  } else if (const auto held = stream.held.find(Term(record.term)); held != stream.held.end()) {
    auto& records = held->second.records;
    const auto before = records.size();
    encode(record, records);
    held_.add(records.size() - before);
  } else {
    local_.hold_and_deliver(message, {is_own});
  }
}

bool RelayedLogs::Stream::has_received(EntryPosition position) const {
  const auto reported = progress.find(position.term);
  return position.term <= ended ||
         (reported != progress.end() && position.index <= reported->second);
}

RelayedLogs::Gap RelayedLogs::gap_before(const HeldTerm& held, const Stream& stream) const {
  if (held.awaited <= stream.ended || KVORUM_MUTANT(kUnreportedGap)) {
    return {};
  }
  if (!held.recent || !stream.has_received(held.recent->forgotten())) {
    return {.is_unlimited = true};
  }
  Gap gap;
  held.recent->each([&](const Publication& channel, EntryPosition last) {
    if (!stream.has_received(last) && local_.wants(channel)) {
      gap.channels.push_back(channel);
    }
  });
  return gap;
}

void RelayedLogs::release(Stream& stream) {
  while (!stream.held.empty()) {
    const auto& [term, held] = *stream.held.begin();
    const auto gap = gap_before(held, stream);
    if ((gap.is_unlimited || !gap.channels.empty()) && !local_.empty() &&
        runtime_.now().mono < held.deadline && held_.bytes() < kMaxHeldBytes) {
      return;
    }
    constexpr ByteView kReason = "a leader failed before it had confirmed its last messages";
    gap.is_unlimited ? local_.disconnect_all(kReason)
                     : local_.disconnect_receivers(gap.channels, kReason);
    RelayRecord record;
    for (Reader reader(held.records); !gap.is_unlimited && decode(reader, record);) {
      local_.hold_and_deliver({record.kind, record.name, record.payload}, {held.is_own});
    }
    held_.subtract(held.records.size());
    stream.ended = std::max(stream.ended, held.has_ended ? term : term.prev());
    stream.held.erase(stream.held.begin());
  }
  stream.progress.erase(stream.progress.begin(), stream.progress.upper_bound(stream.ended));
}

}  // namespace kvorum::node
