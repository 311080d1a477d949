#include "node/replication/ordered/leadership/leader_tenure.h"

#include <utility>

namespace kvorum::node {

void LeaderTenure::observe(Term term, NodeId leader, Instant now,
                           const std::function<bool(NodeId)>& was_displaced) {
  if (std::exchange(term_, term) != term) {
    since_ = now;
  }
  if (!leader) {
    return;
  }
  const auto former = std::exchange(leader_, leader);
  if (target_ && now >= deadline_ + LeaderBackoff::kPreferenceWait) {
    target_ = NodeId();
  }
  if (former && former != leader && former != target_ && was_displaced(former)) {
    backoffs_[former].on_fault(now);
  }
  if (target_ && target_ != leader && (now >= deadline_ || former == target_)) {
    backoffs_[std::exchange(target_, NodeId())].on_fault(now);
  }
}

void LeaderTenure::on_transfer(NodeId target, Instant deadline) {
  target_ = target;
  deadline_ = deadline;
}

// A failed transfer pauses writes, so even a broken link does not justify repeating it at once.
Eligibility LeaderTenure::eligibility(NodeId node, Instant now) const {
  const auto backoff = backoffs_.find(node);
  const auto allowed =
      backoff == backoffs_.end() ? Eligibility::kForPreference : backoff->second.eligibility(now);
  if (target_ || allowed < Eligibility::kForCount) {
    return Eligibility::kNone;
  }
  return now - since_ < LeaderBackoff::kCountWait ? Eligibility::kForLink : allowed;
}

}  // namespace kvorum::node
