// Rows colder than memory: who waits for values that are on the disk alone.
#include <algorithm>

#include "base/mutant.h"
#include "dynamo/impl.h"

namespace kvorum::dynamo {
namespace {

// Removes repeated keys, and adds up the sizes of the others.
void measure_fetch(const Table& table, Waiting& fetch) {
  auto& rows = fetch.rows;
  if (fetch.measured_rows == rows.size()) {
    return;
  }
  std::sort(rows.begin(), rows.end());
  rows.erase(std::unique(rows.begin(), rows.end()), rows.end());
  fetch.measured_rows = rows.size();
  fetch.bytes = 0;
  for (const auto& [key, print] : rows) {
    fetch.bytes += table.item(key).bytes;
  }
}

}  // namespace

void Partition::want(ByteView key, std::uint64_t print) {
  cold.next.rows.emplace_back(key, print);
  ready->fetching.add();
}

bool Partition::want_if_cold(ByteView key) {
  if (!table.is_cold(key)) {
    return false;
  }
  want(key, table.print(key));
  return true;
}

bool Partition::want_cold(const RowList& rows) {
  bool any = false;
  if (table.cold() > 0) {
    for (const auto& item : rows) {
      any = want_if_cold(item.key) || any;
    }
  }
  return any;
}

// A partition has one fetch in progress at most.
bool Partition::may_fetch() const {
  return cold.asked == 0 && (!cold.next.rows.empty() || !cold.next.reads.empty());
}

// A message that needs several values can lose one while another is fetched. Eviction then pauses
// until it has all of them.
bool Partition::may_evict() const {
  return !cold.next.again && !cold.under_way.again && table.may_evict();
}

// To be taken up again, as a whole, when its rows are there.
void Partition::park(const Message& message) {
  const auto bytes = size_of(message);
  if (cold.parked_bytes > 0 && cold.parked_bytes + bytes > kMinParkedBytes &&
      self->parked_bytes + bytes > kParkedBytes) {
    return;
  }
  cold.parked_bytes += bytes;
  self->parked_bytes += bytes;
  cold.next.messages.push_back(message);
  cold.next.again = cold.next.again || cold.resuming;
}

std::vector<Missing> Core::Impl::take_missing(const AdmitFetch& admit) {
  std::vector<Missing> missing;
  partitions.visit(self.schedule.fetching, [&](Partition& partition) {
    if (!partition.may_fetch()) {
      return false;
    }
    auto& cold = partition.cold;
    measure_fetch(partition.table, cold.next);
    if (admit && !admit(partition.config.id, cold.next.bytes)) {
      return true;
    }
    cold.under_way = std::exchange(cold.next, {});
    cold.asked = self.timers.new_id();
    const auto& rows = cold.under_way.rows;
    Missing one{partition.config.id, partition.config.generation, cold.asked, {}};
    for (const auto& [key, print] : rows) {
      one.keys.push_back(key);
    }
    self.stats.fetches += rows.size();
    missing.push_back(std::move(one));
    return false;
  });
  return missing;
}

bool Core::Impl::restore(const Missing& missing, const std::vector<std::optional<Bytes>>& rows) {
  Partition* partition = partitions.find(missing.partition);
  if (partition == nullptr || partition->cold.asked != missing.id) {
    return true;
  }
  auto& cold = partition->cold;
  cold.asked = 0;
  partition->ready->fetching.add();  // what was wanted during this fetch
  partition->ready->evictable.add();
  const auto waiting = std::exchange(cold.under_way, {});
  bool whole = true;
  const bool same = missing.generation == partition->config.generation;
  for (std::size_t i = 0; same && i < rows.size(); ++i) {
    const auto& [key, print] = waiting.rows[i];
    whole = partition->table.restore(key, print, rows[i]) && whole;
  }
  resume(*partition, waiting);
  return whole;
}

// Whoever still misses something asks again.
void Core::Impl::resume(Partition& partition, const Waiting& waiting) {
  auto& cold = partition.cold;
  cold.resuming = true;
  reads.resume(partition, waiting.reads);
  for (const std::uint64_t id : waiting.writes) {
    writes.send_again(id);
  }
  writes.stamp_waiting();
  for (const Message& message : waiting.messages) {
    const auto bytes = size_of(message);
    cold.parked_bytes -= bytes;
    self.parked_bytes -= bytes;
    // Not what would be acknowledged behind the last write to disk, nor of one that nobody listens
    // to any more.
    if (!self.flushed && !partition.is_fenced({message.from, message.incarnation})) {
      take(message);
    }
  }
  for (const auto& [node, peer] : self.peers.all()) {
    hints.send(node);
  }
  rounds.resume(partition.config.id);
  cold.resuming = false;
}

}  // namespace kvorum::dynamo
