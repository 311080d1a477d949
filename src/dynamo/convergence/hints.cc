#include "dynamo/convergence/hints.h"

#include <algorithm>

namespace kvorum::dynamo {
namespace {

constexpr Duration kHintStepTime = 10ms;  // of the round trip, for each kHintRows
constexpr std::int64_t kMaxHintScale = 16;
constexpr std::size_t kHintNodeBytes = 144;  // besides its key and record

}  // namespace

void Hints::keep(NodeId node, const Partition& partition, ByteView key, Bytes row) {
  auto& hints = hints_[node];
  const Key name(partition.config.id, key);
  const auto at = hints.find(name);
  const auto bytes = kHintNodeBytes + key.size() + row.size();
  const auto max_bytes = self_.options.hint_bytes;
  if (at == hints.end() && (count_ >= self_.options.hints || bytes_ + bytes > max_bytes)) {
    ++self_.stats.hints_dropped;
    return;
  }
  if (at == hints.end()) {
    ++count_;
    bytes_ += bytes;
    hints[name] = {self_.now.mono + self_.options.hint_life, partition.config.generation,
                   std::move(row)};
    look_at_ = std::min(look_at_, self_.now.mono + self_.options.hint_life);
    return;
  }
  if (bytes_ - at->second.row.size() + row.size() > max_bytes) {
    ++self_.stats.hints_dropped;
    return forget(node, name);
  }
  Hint& hint = at->second;
  hint.under_way = false;  // what was sent is not the newest any more
  hint.generation = partition.config.generation;
  bytes_ += row.size();
  bytes_ -= hint.row.size();
  hint.row.swap(row);
}

void Hints::readdress(const Partition& partition) {
  const auto& replicas = partition.config.replicas;
  const auto heir = std::ranges::find_if(replicas, [&](NodeId node) {
    return node != self_.id.node && !has_node(partition.config.skipped, node);
  });
  std::vector<std::pair<Bytes, Bytes>> rows;
  for (auto& [node, hints] : hints_) {
    auto at = hints.lower_bound({partition.config.id, Bytes()});
    while (!partition.has_replica(node) && at != hints.end() &&
           at->first.first == partition.config.id) {
      const auto& [key, hint] = *at++;
      if (!hint.row.empty() && hint.generation == partition.config.generation) {
        rows.emplace_back(key.second, hint.row);
      }
      forget(node, Key(key));
    }
  }
  if (heir != replicas.end() && !rows.empty()) {
    for (const auto& [key, row] : rows) {
      keep_row(*heir, partition, key, row);
    }
    send(*heir);
  }
}

bool Hints::keep_row(NodeId node, const Partition& partition, ByteView key, ByteView bytes) {
  Row row;
  Reader reader(bytes);
  if (!decode(reader, row) || !reader.done()) {
    return false;
  }
  auto& hints = hints_[node];
  if (const auto at = hints.find({partition.config.id, Bytes(key)});
      at != hints.end() && !at->second.row.empty() &&
      at->second.generation == partition.config.generation) {
    Row held;
    Reader before(at->second.row);
    CHECK(decode(before, held));
    if (!partition.kind().join(row, held)) {
      return false;
    }
  }
  Bytes merged;
  encode(row, merged);
  keep(node, partition, key, std::move(merged));
  return true;
}

// The acknowledgement says that we keep the rows, in memory.
void Hints::on_rows(const Message& message) {
  const Partition& partition = *partitions_.find(message.partition);
  if (!partition.has_replica(message.hint_for)) {
    return;
  }
  const auto dropped = self_.stats.hints_dropped;
  for (const auto& [key, bytes] : message.rows) {
    if (!keep_row(message.hint_for, partition, key, bytes)) {
      return;
    }
  }
  if (dropped == self_.stats.hints_dropped && message.id != 0) {
    Message done = partition.make(MessageType::kRowsDone, message.from);
    done.id = message.id;
    self_.outbox.send(std::move(done));
  }
  send(message.hint_for);  // it may be up, as we see it
}

// Those whose values come from the disk follow when they are there.
void Hints::send(NodeId node) {
  auto& hints = hints_[node];
  Flight& flight = flights_[node];
  if (hints.empty() || !self_.peers.is_up(node) || flight.id != 0) {
    return;
  }
  // Longer steps across a long link, as in anti-entropy.
  const auto max_rows = kHintRows * static_cast<std::size_t>(std::clamp<std::int64_t>(
                                        flight.round_trip / kHintStepTime, 1, kMaxHintScale));
  std::optional<Message> message;
  std::size_t bytes = 0;
  for (auto at = hints.begin(); at != hints.end() && bytes < kBatchBytes;) {
    auto& [name, hint] = *at++;
    Partition* partition = partitions_.find(name.first);
    if (partition == nullptr || partition->config.generation != hint.generation) {
      forget(node, Key(name));  // dropped or flushed since
      continue;
    }
    Bytes row = hint.row;
    const auto held = row.empty() ? partition->table.item(name.second) : Table::Item();
    if (held.cold) {
      bytes += held.bytes;  // of what this turn asks of the disk
      partition->fetches.add(name.second, held.print);
      continue;
    }
    // The replica probably has most of it.
    if (held.large != nullptr && held.bytes > kPushBytes) {
      self_.records.fetch(*partition, node, name.second);
    } else if (row.empty()) {
      row = partition->kind().whole(*partition, name.second);
    }
    if (row.empty()) {
      forget(node, Key(name));
      continue;
    }
    if (message && (message->partition != name.first || message->rows.size() >= max_rows)) {
      break;
    }
    if (!message) {
      message = partition->make(MessageType::kRows, node);
      message->purposes = kForHint;
    }
    bytes += name.second.size() + row.size();
    hint.under_way = true;
    flight.keys.push_back(name);
    message->rows.add(name.second, row);
  }
  if (message) {
    flight.id = message->id = self_.timers.new_id();
    flight.sent = self_.now.mono;
    flight.deadline = self_.now.mono + self_.options.request_timeout;
    self_.outbox.send(std::move(*message));
  }
}

void Hints::on_rows_done(NodeId node, std::uint64_t id) {
  const auto flight = flights_.find(node);
  if (flight == flights_.end() || flight->second.id != id) {
    return;
  }
  const auto keys = std::move(flight->second.keys);
  const auto sent = flight->second.sent;
  flight->second = {};
  flight->second.round_trip = self_.now.mono - sent;
  for (const Key& key : keys) {
    const auto at = hints_[node].find(key);
    if (at != hints_[node].end() && at->second.under_way) {
      forget(node, key);
    }
  }
  send(node);
}

void Hints::moving(NodeId node, Instant sent_after) {
  if (const auto flight = flights_.find(node);
      flight != flights_.end() && flight->second.sent > sent_after) {
    flight->second.deadline = self_.now.mono + self_.options.request_timeout;
  }
}

void Hints::forget(NodeId node, const Key& key) {
  const auto at = hints_[node].find(key);
  --count_;
  bytes_ -= kHintNodeBytes + key.second.size() + at->second.row.size();
  hints_[node].erase(at);
}

// A pass examines all hints, a few in each call. Passes are rare, so a hint may outlive its time by
// an eighth.
void Hints::drop_expired() {
  const auto [first_node, first_key] = std::exchange(look_from_, {});
  std::size_t seen = 0;
  for (auto& [node, hints] : hints_) {
    auto at = node == first_node ? hints.lower_bound(first_key) : hints.begin();
    while (node >= first_node && at != hints.end()) {
      const auto& [key, hint] = *at++;
      if (++seen > kHintRows) {
        look_from_ = {node, key};
        return;
      }
      if (hint.expires <= self_.now.mono) {
        ++self_.stats.hints_dropped;
        forget(node, Key(key));
      }
    }
  }
  look_at_ = count_ > 0 ? self_.now.mono + self_.options.hint_life / 8 : Instant::max();
}

void Hints::expire() {
  if (look_at_ <= self_.now.mono) {
    drop_expired();
  }
  for (auto& [node, flight] : flights_) {
    if (flight.id != 0 && flight.deadline <= self_.now.mono) {
      flight = {};
      send(node);
    }
  }
}

Instant Hints::wake_at() const {
  Instant wake = look_at_;
  for (const auto& [node, flight] : flights_) {
    wake = std::min(wake, flight.id != 0 ? flight.deadline : Instant::max());
  }
  return wake;
}

}  // namespace kvorum::dynamo
