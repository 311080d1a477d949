#include "node/pubsub/relayed_logs.h"

#include "base/mutant.h"

namespace kvorum::node {

RelayedLogs::RelayedLogs(const Runtime& runtime, ClientMemory& memory, const Partitions& partitions,
                         Subscriptions& local, Relay& relay)
    : runtime_(runtime),
      partitions_(partitions),
      local_(local),
      relay_(relay),
      held_(memory.shared(), MemoryKind::kOutput) {
  relay.on_logged_record([this](const RelayRecord& record) { receive(record, false); });
}

RelayedLogs::Source& RelayedLogs::follow(const Partition& partition) {
  const auto id = partition.id();
  const auto term = partition.machine().applied_term();
  // Nothing is known of the entries that it had applied before.
  auto& source =
      sources_.try_emplace(id, covers(partition) ? Source{term, term} : Source{}).first->second;
  source.is_covered = covers(partition);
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
      queue({.type = RelayRecord::Type::kTermBegin, .number = source.with_messages.value()}, id,
            term);
    }
  }
  return source;
}

void RelayedLogs::add(const Partition& partition, const Publication& message) {
  auto& source = follow(partition);
  if (local_.count(message) == 0 && !relay_.is_wanted(message)) {
    return;
  }
  source.with_messages = source.applied;
  if (source.relays) {
    queue({RelayRecord::Type::kLogged, message.kind, message.channel, message.payload},
          partition.id(), source.applied);
  }
}

void RelayedLogs::queue(RelayRecord record, PartitionId id, Term term) {
  record.partition = id.value();
  record.term = term.value();
  relay_.send_logged(record);
  if (record.type != RelayRecord::Type::kLogged ||
      (pending_.size() < kMaxPendingBytes &&
       local_.count({record.kind, record.name, record.payload}) > 0)) {
    encode(record, pending_);
  }
}

void RelayedLogs::flush() {
  if (pending_.size() >= kMaxPendingBytes) {
    local_.disconnect_all("too many messages were published at once");
  }
  const auto records = std::exchange(pending_, {});
  RelayRecord record;
  for (Reader reader(records); decode(reader, record);) {
    receive(record, true);
  }
}

void RelayedLogs::tick() {
  for (auto& [id, stream] : streams_) {
    release(stream);
  }
}

void RelayedLogs::receive(const RelayRecord& record, bool is_own) {
  auto& stream = streams_[PartitionId(record.partition)];
  const Term term(record.term);
  if (record.type == RelayRecord::Type::kLogged) {
    receive_message(stream, record, is_own);
  } else if (record.type == RelayRecord::Type::kTermBegin) {
    stream.held[term] = {Term(record.number), runtime_.now().mono + kTermEndTimeout, {}, is_own};
  } else if (const auto held = stream.held.find(term); held != stream.held.end()) {
    held->second.has_ended = true;
  } else {
    stream.ended = std::max(stream.ended, term);
  }
  release(stream);
}

void RelayedLogs::receive_message(Stream& stream, const RelayRecord& record, bool is_own) {
  const Publication message{record.kind, record.name, record.payload};
  if (local_.count(message) == 0) {
    return;
  }
  const auto* replica = partitions_.find(PartitionId(record.partition));
  const bool overtakes_log = replica != nullptr && replica->follows_log() && !covers(*replica);
  if (overtakes_log || Term(record.term) <= stream.ended) {
    local_.disconnect_all("a message arrived out of order");
  } else if (const auto held = stream.held.find(Term(record.term)); held != stream.held.end()) {
    auto& records = held->second.records;
    const auto before = records.size();
    encode(record, records);
    held_.add(records.size() - before);
  } else {
    local_.deliver(message, is_own);
  }
}

void RelayedLogs::release(Stream& stream) {
  while (!stream.held.empty()) {
    const auto& [term, held] = *stream.held.begin();
    const bool has_gap = held.awaited > stream.ended && !KVORUM_MUTANT(kUnreportedGap);
    if (has_gap && local_.clients() > 0 && runtime_.now().mono < held.deadline &&
        held_.bytes() < kMaxHeldBytes) {
      return;
    }
    if (has_gap) {
      local_.disconnect_all("a leader failed before it had confirmed its last messages");
    }
    RelayRecord record;
    for (Reader reader(held.records); !has_gap && decode(reader, record);) {
      local_.deliver({record.kind, record.name, record.payload}, held.is_own);
    }
    held_.subtract(held.records.size());
    stream.ended = std::max(stream.ended, held.has_ended ? term : term.prev());
    stream.held.erase(stream.held.begin());
  }
}

}  // namespace kvorum::node
