#include "dynamo/requests/unconfirmed.h"

#include <algorithm>

#include "dynamo/limits.h"

namespace kvorum::dynamo {

void Unconfirmed::add(std::uint64_t counter, const Frontier::Tail& tail) {
  if (open_ >= kRequests) {
    return require(tail.partition, counter);
  }
  writes_.push_back({counter, tail});
  ++open_;
}

void Unconfirmed::raise_required(PartitionId partition, std::uint64_t counter) {
  auto& required = required_[partition];
  required = std::max(required, counter);
}

Unconfirmed::Pending* Unconfirmed::find(std::uint64_t counter) {
  const auto at = std::ranges::lower_bound(writes_, counter, {}, &Pending::counter);
  return at != writes_.end() && at->counter == counter && !at->is_confirmed ? &*at : nullptr;
}

void Unconfirmed::compact() {
  if (2 * open_ < writes_.size()) {
    std::erase_if(writes_, [](const Pending& write) { return write.is_confirmed; });
  }
  if (open_ == 0) {
    required_.clear();
  }
}

void Unconfirmed::confirm(std::uint64_t counter) {
  if (Pending* write = find(counter)) {
    write->is_confirmed = true;
    --open_;
    compact();
  }
}

void Unconfirmed::confirm_up_to(PartitionId partition, std::uint64_t counter) {
  for (Pending& write : writes_) {
    if (write.tail.partition == partition && write.counter <= counter && !write.is_confirmed) {
      write.is_confirmed = true;
      --open_;
    }
  }
  compact();
}

std::uint64_t Unconfirmed::expose(std::uint64_t counter) {
  const auto once = [this](std::uint64_t& at) {
    has_exposed_ = has_exposed_ || at == 0;
    return at = at != 0 ? at : clock_.number_message();
  };
  if (Pending* write = find(counter)) {
    raise_required(write->tail.partition, counter);
    return once(write->exposed_at);
  }
  return counter != 0 && counter <= earlier_ ? once(earlier_exposed_at_) : 0;
}

void Unconfirmed::expose_all() {
  for (const Pending& write : writes_) {
    expose(write.counter);
  }
  expose(earlier_);
}

// A tail begins with its partition's oldest unconfirmed write.
void Unconfirmed::list_tails(std::vector<Frontier::Tail>& tails) const {
  tails.clear();
  for (const Pending& write : writes_) {
    const PartitionId partition = write.tail.partition;
    if (write.is_confirmed || tails.size() == kFrontierPartitions) {
      continue;
    }
    const auto at = std::ranges::lower_bound(tails, partition, {}, &Frontier::Tail::partition);
    if (at == tails.end() || at->partition != partition) {
      const auto required = required_.find(partition);
      auto& tail = *tails.insert(at, write.tail);
      tail.after = std::max(tail.after, required != required_.end() ? required->second : 0);
    }
  }
}

}  // namespace kvorum::dynamo
