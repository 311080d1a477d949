// The invariant of the schedule: every partition with work is on the list for that work.
#include "dynamo/schedule.h"

#include "base/check.h"
#include "dynamo/impl.h"

namespace kvorum::dynamo {

void Core::check_schedule() const {
  const Self& self = impl_->self;
  for (const auto& [id, partition] : impl_->partitions.all()) {
    const auto check = [number = id.value()](bool has_work, bool is_listed, const char* work) {
      CHECK(!has_work || is_listed, "partition {} is not scheduled for {}", number, work);
    };
    const ScheduleEntries& ready = partition.ready;
    check(!partition.sends.empty(), ready.sending.is_listed(), "sending");
    check(partition.table.changed() > 0 || partition.write_cut, ready.unwritten.is_listed(),
          "writing");
    check(partition.mine && !partition.stable.stored().covers(partition.stable.known()),
          ready.known_changed.is_listed(), "writing what it knows");
    check(partition.actors.gone() != partition.actors.counted(), ready.actors_changed.is_listed(),
          "counting its actors");
    check(partition.fetches.can_start(), ready.fetching.is_listed(), "fetching");
    check(partition.fetches.may_evict(), ready.evictable.is_listed(), "eviction");
    check(partition.scan.due_at() != Instant::max(),
          self.schedule.scans.contains({partition.scan.due_at(), id}), "a scan");
    for (const auto& [node, pair] : partition.pairs) {
      check(self.peers.is_up(node) && !pair.active,
            impl_->rounds.is_scheduled({pair.next_at, id, node}), "anti-entropy");
    }
  }
}

}  // namespace kvorum::dynamo
