// The work memory of the leaderless partitions' reads from disk. Each has at most one at a time.
#pragma once

#include <cstddef>
#include <map>
#include <utility>

#include "base/ids.h"
#include "node/base/resources/work_memory.h"

namespace kvorum::node {

class FetchMemory {
 public:
  // A fetch that is denied has to be offered again in each pass, or it loses its place.
  bool admit(WorkMemory& memory, PartitionId partition, std::size_t bytes) {
    auto& fetch = fetches_.try_emplace(partition, memory).first->second;
    fetch.is_offered = true;
    const auto held = 2 * bytes;  // a copy from the store, and one into the table
    if (!fetch.item.admit(held)) {
      return false;
    }
    fetch.item.charge(held);
    return true;
  }
  void end_pass() {
    for (auto at = fetches_.begin(); at != fetches_.end();) {
      const bool is_gone = !std::exchange(at->second.is_offered, false) && at->second.item.waits();
      at = is_gone ? fetches_.erase(at) : std::next(at);
    }
  }
  void release(PartitionId partition) { fetches_.erase(partition); }

 private:
  struct Fetch {
    explicit Fetch(WorkMemory& memory) : item(memory, WorkMemory::Kind::kFetch) {}

    WorkMemory::Item item;
    bool is_offered = false;
  };

  std::map<PartitionId, Fetch> fetches_;
};

}  // namespace kvorum::node
