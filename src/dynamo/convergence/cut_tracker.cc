#include "dynamo/convergence/cut_tracker.h"

#include <algorithm>
#include <boost/smart_ptr/make_local_shared.hpp>

#include "base/check.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

const boost::local_shared_ptr<const Context>& CutTracker::shared_cut() {
  if (!shared_cut_ || *shared_cut_ != cut()) {
    shared_cut_ = boost::make_local_shared<const Context>(cut());
  }
  return shared_cut_;
}

bool CutTracker::names_former_writer(const Context& context) const {
  return std::ranges::any_of(context.seen(), [this](const Context::Seen& one) {
    return limit().of(one.replica) == kClosed ||
           has_node(partition_->self->retired, one.replica.node);
  });
}

void CutTracker::load(const CutWrite& saved) {
  CHECK(saved.known.covers(saved.cut), "a stored cut was not validated");
  add_known(saved.known);
  stored_ = saved.known;
  stable_.load(saved.cut);
  assume_dropped(saved.cut);
  partition_->ready.actors_changed.add();
}

void CutTracker::add_known(const Dot& dot) {
  known_.add(dot);
  partition_->ready.known_changed.add();
}

void CutTracker::add_known(const Context& context) {
  known_.merge(context);
  partition_->ready.known_changed.add();
}

void CutTracker::learn(const Context& theirs) {
  for (const auto& [replica, counter] : theirs.seen()) {
    if (replica != partition_->self->id) {
      add_known({replica, counter});
    }
  }
  store_known();
}

void CutTracker::store_known() {
  Self& self = *partition_->self;
  // Causal contexts also name this node's writes in other partitions.
  if (partition_->config.causal && partition_->move.claims_own()) {
    add_known({self.id, self.clock.last_dot()});
  }
  if (known_ != stored_) {
    self.disk.tell_known();
  }
}

void CutTracker::on_stored(const Context& known) {
  stored_.merge(known);
  advance();
  CHECK(stored_.covers(cut()), "the stable cut of partition {} is ahead of the disk",
        partition_->config.id.value());
}

void CutTracker::hear(const Message& message) {
  Partition& partition = *partition_;
  Self& self = *partition.self;
  if (!partition.pairs.contains(message.from) ||
      !self.peers.is_current({message.from, message.incarnation})) {
    return;  // the current incarnation may lack what an earlier one had
  }
  self.frontiers.unconfirmed().confirm_up_to(partition.config.id, message.known.of(self.id));
  partition.actors.note(message.known);
  stable_.hear(message.from, message.known, message.cut, stored_);
  advance();
}

void CutTracker::remove_former_owners() { stable_.keep_only(partition_->owners.all()); }

void CutTracker::advance() {
  Partition& partition = *partition_;
  partition.ready.actors_changed.add();
  Nodes others;
  for (const auto& [node, pair] : partition.pairs) {
    if (partition.waits_for(node)) {
      others.push_back(node);
    }
  }
  if (stable_.raise(stored_, known_, {others.data(), others.size()}) &&
      partition.kind().collects_garbage()) {
    // The counters of a closed replica can be folded.
    partition.scan.repeat(partition.self->options.sync_interval);
  }
}

void CutTracker::assume_dropped(const Context& cut) { add_all(cut, dropped_); }

}  // namespace kvorum::dynamo
