// Light reads: R = 2 of a replica. The word of one other node that it has the same is all they
// need, so nothing is kept of them but who asks for which key, and the print of our row: no row, no
// timer of their own. What is out of the ordinary lets one grow into a read like any other: the
// rows differ, ours was changed or left memory meanwhile, the node is silent, may lack rows, or
// is on the other side of the key's deadline.
#include <algorithm>
#include <array>

#include "dynamo/requests/reads.h"

namespace kvorum::dynamo {

void Reads::read_light(Partition& partition, const ReadRequest& request) {
  const auto& replicas = partition.config.replicas;
  auto at = first_asked(replicas);
  while (replicas[at] == self_.id.node ||
         !self_.peers.is_up(replicas[at])) {  // as R are up, one is
    at = (at + 1) % replicas.size();
  }
  const NodeId to =
      self_.ranking.is_uniform() ? replicas[at] : ranked(partition, replicas, at).front();
  ++lights_;
  const auto print = partition.table.print(request.key);
  ask(partition, to, {request.ticket, print, true, false, request.share}, request.key);
}

// What another node says of it. With the number of a read like any other: that goes on, with what
// was said.
std::optional<std::uint64_t> Reads::hear_light(Partition& partition, const Asker& asker,
                                               ByteView key, Instant deadline, Word word) {
  const auto item = partition.table.item(key);
  // What the other node said is about the row that we had when we asked. If we still have it, that
  // is the answer, and no read after this one finds less.
  const bool changed = item.print != asker.print;
  if (word.same && !changed && !item.cold && end_light(partition, asker, key, word)) {
    return std::nullopt;
  }
  const auto id = grow(partition.config.id, asker, key, deadline);
  Read& read = *reads_.find(id)->second;
  if (item.cold || (changed && !word.differs)) {
    begin(id, read, false);
    return std::nullopt;
  }
  look_here(partition, read);
  read.asked.push_back(word.from);
  self_.timers.hedge(id);
  return id;
}

bool Reads::end_light(Partition& partition, const Asker& asker, ByteView key, const Word& word) {
  KeyPrint print;  // still asker.print
  const Row* row = partition.table.find(key, print);
  if (row != nullptr && !light_agrees(partition, *row, word.time)) {
    return false;
  }
  --lights_;
  Result& result = self_.results.emplace_back();
  result.ticket = asker.id;
  result.acks = 2;
  result.coordinator = self_.id.node;
  result.decided_at = self_.now.wall;
  if (row != nullptr) {
    result.row = *row;
  }
  partition.add_dropped(partition.stable.dropped(), result.row);
  print_to_others(partition, key, print, std::array{self_.id.node, word.from});
  return true;
}

// Becomes a read that has neither looked nor asked yet. Its number.
std::uint64_t Reads::grow(PartitionId partition, const Asker& asker, ByteView key,
                          Instant deadline) {
  --lights_;
  const auto id = self_.timers.set(deadline);
  add(id, {asker.id, partition, Bytes(key), 2, std::nullopt, asker.share}, deadline);
  return id;
}

// Of a message that is not answered: they ask everybody. Its answer still counts.
void Reads::grow_all(AskedById::iterator at) {
  const auto number = at->first;
  Asked asked = std::move(at->second);
  asked_.erase(at);  // what is asked now may move it
  Partition& partition = *partitions_.find(asked.partition);
  auto key = asked.keys.begin();
  for (Asker& asker : asked.askers) {
    if (asker.light) {
      const auto item = partition.table.item(*key);
      const auto id = grow(asked.partition, asker, *key, asked.deadline);
      begin(id, *reads_.find(id)->second, true);
      // The answer is about the row that we had when we asked.
      asker.id = item.print == asker.print && !item.cold ? id : 0;
      asker.light = false;
    }
    ++key;
  }
  asked_.emplace(number, std::move(asked));
}

// In the order in which they asked.
std::vector<Reads::Light> Reads::take_lights(Partition& partition) {
  std::vector<Light> lights;
  const auto take = [&](const std::vector<Asker>& askers, const KeyList& keys, Instant deadline) {
    auto key = keys.begin();
    for (const Asker& asker : askers) {
      if (asker.light) {
        lights.push_back(
            {{asker.id, partition.config.id, Bytes(*key), 2, std::nullopt, asker.share}, deadline});
      }
      ++key;
    }
  };
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, asked] : asked_) {  // tidy: allow pure, sorted below
    if (asked.partition == partition.config.id) {
      numbers.push_back(number);
    }
  }
  std::sort(numbers.begin(), numbers.end());
  for (const std::uint64_t number : numbers) {
    const auto at = asked_.find(number);
    take(at->second.askers, at->second.keys, at->second.deadline);
    asked_.erase(at);
  }
  partition.sends.take_asks([&](const AskBatch& batch) {
    take(batch.askers, batch.keys, self_.now.mono + self_.options.request_timeout);
  });
  lights_ -= lights.size();
  return lights;
}

}  // namespace kvorum::dynamo
