#include "node/control/split/child_opener.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/check.h"
#include "kv/machine/hand_over.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// The children's clients wait for the walk, so it gets more of an iteration than other long work.
constexpr int kWalkSlicesPerIteration = 8;

// A store with the children's state records, but without their keys.
std::unique_ptr<store::Store> keyless_store(const SwitchedReplica& replica) {
  store::Batch batch;
  for (std::uint32_t i = 0; i < replica.records.size(); ++i) {
    auto record = replica.records[i];
    record.digest.reset();
    begin_partition_at(replica.division.children[i], record, batch);
  }
  auto keyless = store::open_mem();
  const auto written = keyless->write({&batch});
  CHECK(written.has_value(), "{}", to_string(written.error()));
  return keyless;
}

bool has_state_of(const Partition& parent, const SwitchedReplica& replica) {
  return !replica.key_digests.empty() && !parent.is_locked() &&
         !parent.checkpointer().is_writing() &&
         parent.machine().applied() == replica.records.front().applied &&
         std::reduce(replica.key_digests.begin(), replica.key_digests.end()) ==
             parent.machine().digest() &&
         kv::can_hand_over(parent.machine());
}

}  // namespace

ChildOpener::~ChildOpener() {
  while (fiber_.is_active()) {
    fiber_.resume();
  }
}

void ChildOpener::open(SwitchedReplica replica, Output& out) {
  auto* const parent = deps_.partitions.find(replica.division.parent);
  CHECK(parent != nullptr, "a stored copy ends with its parent");
  const bool walks = has_state_of(*parent, replica);
  deps_.runtime.log(
      LogLevel::kInfo,
      fmt::format("partition {}: split into {}, which get their keys from {}", parent->id().value(),
                  replica.records.size(), walks ? "memory" : "the disk"));
  const auto keyless = keyless_store(replica);
  std::vector<std::shared_ptr<HandedState>> handed;
  for (const auto id : replica.division.children) {
    const auto& record = replica.records.at(handed.size());
    const auto opened = deps_.lifecycle.open(id, *keyless);
    CHECK(opened.has_value(), "{}", to_string(opened.error()));
    handed.push_back(std::make_shared<HandedState>(walks));
    deps_.partitions.find(id)->inherit(record, parent->clock(), handed.back(), out);
    if (parent->raft().role() == raft::Role::kLeader) {
      elections_[id] = {record.term, deps_.runtime.now().mono};
    }
  }
  if (walks) {
    walks_.push_back({std::move(replica), parent->take_machine(), std::move(handed)});
  }
}

void ChildOpener::work() {
  for (int i = 0; i < kWalkSlicesPerIteration && !walks_.empty(); ++i) {
    if (fiber_.is_active()
            ? fiber_.resume()
            : fiber_.start([this] { walk(); }, deps_.runtime.options().work_slice.count())) {
      for (const auto id : walks_.front().replica.division.children) {
        if (auto* const child = deps_.partitions.find(id)) {
          child->wake();
        }
      }
      deps_.memory.discard(std::move(walks_.front().parent));
      walks_.pop_front();
    }
    deps_.runtime.continue_at_once();
  }
  const auto now = deps_.runtime.now();
  auto next = Instant::max();
  for (auto at = elections_.begin(); at != elections_.end();) {
    auto& [id, election] = *at;
    auto* const child = deps_.partitions.find(id);
    bool is_open = child != nullptr;
    if (is_open && !child->is_replacing_state()) {
      if (election.due_at <= now.mono) {
        election.due_at = now.mono + kVoteInterval;
        is_open = child->mutable_raft().stand_first(election.inherited, child->log_now(now));
      }
      next = std::min(next, election.due_at);
    }
    at = is_open ? std::next(at) : elections_.erase(at);
  }
  vote_timer_.set(next);
}

void ChildOpener::walk() {
  auto& [replica, parent, children] = walks_.front();
  auto machines =
      kv::hand_over(*parent, replica.division, replica.key_digests, deps_.runtime.options().kv);
  for (std::size_t i = 0; i < machines.size(); ++i) {
    children[i]->machine = std::move(machines[i]);
  }
}

}  // namespace kvorum::node
