// Rows colder than memory: who waits for values that are on the disk alone.
#include "dynamo/impl.h"

namespace kvorum::dynamo {

std::vector<Missing> Core::Impl::take_missing(const AdmitFetch& admit) {
  std::vector<Missing> missing;
  partitions.visit(self.schedule.fetching, [&](Partition& partition) {
    if (!partition.fetches.can_start()) {
      return false;
    }
    const auto bytes = partition.fetches.measure_next();
    if (admit && !admit(partition.config.id, bytes)) {
      return true;
    }
    missing.push_back(partition.fetches.start());
    return false;
  });
  return missing;
}

bool Core::Impl::restore(const Missing& missing, const std::vector<std::optional<Bytes>>& rows) {
  Partition* partition = partitions.find(missing.partition);
  if (partition == nullptr || !partition->fetches.is_in_progress(missing.id)) {
    return true;
  }
  const auto waiting = partition->fetches.finish();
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
void Core::Impl::resume(Partition& partition, const Fetch& waiting) {
  reads.resume(partition, waiting.reads);
  for (const std::uint64_t id : waiting.writes) {
    writes.send_again(id);
  }
  writes.stamp_waiting();
  for (const Message& message : waiting.messages) {
    partition.fetches.release(message);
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
  partition.fetches.on_resumed();
}

}  // namespace kvorum::dynamo
