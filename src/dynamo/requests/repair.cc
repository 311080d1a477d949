// Read repair: rows to those who lack them, before an answer or behind it.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "dynamo/requests/reads.h"

namespace kvorum::dynamo {

// With R > 1, a replica other than a record's writer stores it, and is its witness (unconfirmed.h).
bool Reads::avoids_disk(const Partition& partition, const ReadRequest& request) const {
  if (self_.disk_state == DiskState::kWorking || KVORUM_MUTANT(kReadWaitsForDisk)) {
    return false;
  }
  const auto can_store = [&](NodeId node) {
    return node != self_.id.node && self_.peers.is_up(node) &&
           self_.ranking.is_ready(node, partition.config.id);
  };
  return partition.owners.every_quorum([&](const Owners::Set& set) {
    const auto r = needed(request, set);
    return r > 1 && std::cmp_greater_equal(std::ranges::count_if(set, can_store), r);
  });
}

// A write builds on this node's record, and so does a read with conflict=merge.
bool Reads::skips_own_copy(const Partition& partition, const Read& read) const {
  return !read.write && !partition.merges() && avoids_disk(partition, read.request);
}

void Reads::write_to_unasked(std::uint64_t id, const Read& read, Partition& partition,
                             const Row* row) const {
  const Bytes& key = read.request.key;
  if (row == nullptr && partition.table.is_cold(key)) {
    return;
  }
  Bytes encoded;
  if (row != nullptr) {
    encode(*row, encoded);
  } else {
    encoded = partition.kind().whole(partition, key);
  }
  for (const NodeId node : partition.owners.readable()) {
    if (node != self_.id.node && self_.peers.is_up(node) && !read.has_answered(node)) {
      partition.sends.add_row(kForReadRepair, node, key, encoded, id);
    }
  }
}

// Sends the merged row to those of the asked who lack it, with the losers of concurrent writes, so
// that they note them. True: the answer need not wait for them, because R have it. With R = 1
// nobody waits.
bool Reads::write_back(std::uint64_t id, Read& read, Partition& partition, const Row& whole) {
  if (KVORUM_MUTANT(kNoReadRepair)) {
    return true;
  }
  Bytes row;
  encode(whole, row);
  Nodes answered;
  const bool waits =
      partition.owners.is_joint() || needed(read.request, partition.config.replicas) > 1;
  for (const Answer& answer : read.answers) {
    answered.push_back(answer.node);
    if (read.row_of(answer) == *read.merged) {
      read.have.push_back(answer.node);
      continue;
    }
    ++self_.stats.read_repairs;
    if (answer.node != self_.id.node) {
      partition.sends.add_row(kForReadRepair, answer.node, read.request.key, row, waits ? id : 0);
      continue;
    }
    if (skips_own_copy(partition, read)) {
      write_to_unasked(id, read, partition, &whole);
      if (read.lacks_room) {  // otherwise this node's next write should replace what was read
        self_.clock.note(whole);
        continue;
      }
    }
    Row ours = whole;
    const bool cold = self_.plain_records.absorb(partition, read.request.key, ours).cold;
    CHECK(!cold, "a read goes on without the values of its row");  // on_read_done() waited for them
    if (waits) {
      partition.write_now();
      self_.disk.add_copy(id);
    }
  }
  if (partition.mine) {
    const auto& key = read.request.key;
    const auto& merged = *read.merged;
    const auto print = merged.context.empty() ? 0 : fingerprint(key, merged);
    print_to_others(partition, key, {Table::hash_of(key), print},
                    {answered.data(), answered.size()});
  }
  read.writes_back = waits && !is_written_back(partition, read) && !KVORUM_MUTANT(kNoWriteBack);
  return !read.writes_back;
}

bool Reads::is_written_back(const Partition& partition, const Read& read) {
  return partition.owners.every_quorum([&](const Owners::Set& set) {
    const auto in_set = [&set](NodeId node) { return has_node(set, node); };
    return std::cmp_greater_equal(std::ranges::count_if(read.have, in_set),
                                  needed(read.request, set));
  });
}

// After a read, sends the record's fingerprint to the replicas that did not answer it.
void Reads::print_to_others(Partition& partition, ByteView key, KeyPrint print,
                            std::span<const NodeId> answered) {
  if (printed_until_ <= self_.now.mono) {
    printed_.clear();
    printed_until_ = self_.now.mono + 1s;
  }
  if (answered.size() == partition.owners.readable().size() || prints_of_turn_ >= kPrintsPerTurn ||
      printed_.size() >= kPrintsPerSecond) {
    return;
  }
  if (!printed_.insert(print.hash + partition.config.id.value()).second) {
    return;
  }
  ++prints_of_turn_;
  for (const NodeId node : partition.owners.readable()) {
    if (std::find(answered.begin(), answered.end(), node) == answered.end() &&
        self_.peers.is_up(node)) {
      partition.sends.add_print(node, key, print);
    }
  }
}

}  // namespace kvorum::dynamo
