#include "dynamo/convergence/frontier.h"

#include <algorithm>
#include <limits>

namespace kvorum::dynamo {
namespace {

template <class Writes>
auto find_last_write(Writes& writes, PartitionId partition) {
  return std::lower_bound(
      writes.begin(), writes.end(), partition,
      [](const Frontier::LastWrite& write, PartitionId id) { return write.partition < id; });
}

// Replaces the older half of the list by the floor.
void raise_floor(Frontier& frontier) {
  std::vector<std::uint64_t> counters;
  counters.reserve(frontier.writes.size());
  for (const auto& write : frontier.writes) {
    counters.push_back(write.counter);
  }
  const auto median = counters.begin() + std::ssize(counters) / 2;
  std::nth_element(counters.begin(), median, counters.end());
  frontier.floor = std::max(frontier.floor, *median);
  std::erase_if(frontier.writes,
                [&](const Frontier::LastWrite& write) { return write.counter <= frontier.floor; });
}

}  // namespace

void Frontier::add(const LastWrite& write) {
  counter = write.counter;
  const auto at = find_last_write(writes, write.partition);
  if (at != writes.end() && at->partition == write.partition) {
    *at = write;
    return;
  }
  writes.insert(at, write);
  if (writes.size() > kFrontierPartitions) {
    raise_floor(*this);
  }
}

std::uint64_t Frontier::last_write(PartitionId partition, Generation generation) const {
  const auto at = find_last_write(writes, partition);
  if (at == writes.end() || at->partition != partition) {
    return floor;
  }
  return at->generation < generation ? 0 : at->counter;
}

std::uint64_t Frontier::extend(PartitionId partition, Generation generation,
                               std::uint64_t covered) const {
  const auto at = find_last_write(writes, partition);
  bool is_complete = covered >= floor;
  if (at != writes.end() && at->partition == partition) {
    // A flush has removed the writes of earlier generations.
    is_complete =
        at->generation < generation || (at->generation == generation && covered >= at->counter);
  }
  return is_complete ? std::max(covered, counter) : covered;
}

std::uint64_t StoredFrontier::slot() const { return sequence % kFrontiers; }

void encode(const Frontier& frontier, Bytes& out) {
  put_varint(out, frontier.origin.node.value());
  put_fixed(out, frontier.origin.incarnation.value());
  put_varint(out, frontier.counter);
  put_varint(out, frontier.floor);
  put_varint(out, frontier.writes.size());
  for (const auto& write : frontier.writes) {
    put_varint(out, write.partition.value());
    put_varint(out, write.generation.value());
    put_varint(out, frontier.counter - write.counter);
  }
}

bool decode(Reader& reader, Frontier& frontier) {
  const auto node = reader.varint();
  frontier.origin = {NodeId(static_cast<NodeId::rep>(node)),
                     Incarnation(reader.fixed<std::uint64_t>())};
  frontier.counter = reader.varint();
  frontier.floor = reader.varint();
  const auto count = reader.varint();
  if (node > std::numeric_limits<NodeId::rep>::max() || count > kFrontierPartitions) {
    return false;
  }
  auto& writes = frontier.writes;
  writes.clear();
  writes.reserve(count);
  for (std::uint64_t i = 0; i < count; ++i) {
    const auto partition = reader.varint();
    const Generation generation(reader.varint());
    const auto age = reader.varint();
    if (partition > std::numeric_limits<PartitionId::rep>::max() || age > frontier.counter ||
        (i > 0 && partition <= writes.back().partition.value())) {
      return false;
    }
    writes.push_back({PartitionId(static_cast<PartitionId::rep>(partition)), generation,
                      frontier.counter - age});
  }
  return reader.ok();
}

void encode_tails(const Frontier& frontier, Bytes& out) {
  put_varint(out, frontier.tails.size());
  for (const auto& tail : frontier.tails) {
    put_varint(out, tail.partition.value());
    put_varint(out, frontier.counter - tail.after);
    put_fixed(out, tail.witnesses);
  }
}

bool decode_tails(Reader& reader, Frontier& frontier) {
  const auto count = reader.varint();
  frontier.tails.clear();
  for (std::uint64_t i = 0; i < count; ++i) {
    const auto partition = reader.varint();
    const auto age = reader.varint();
    if (i == kFrontierPartitions || partition > std::numeric_limits<PartitionId::rep>::max() ||
        age > frontier.counter) {
      return false;
    }
    frontier.tails.push_back({PartitionId(static_cast<PartitionId::rep>(partition)),
                              frontier.counter - age, reader.fixed<std::uint64_t>()});
  }
  return reader.ok();
}

}  // namespace kvorum::dynamo
