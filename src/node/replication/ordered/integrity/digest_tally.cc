#include "node/replication/ordered/integrity/digest_tally.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {

void DigestTally::applied(Index index, std::optional<std::uint64_t> digest, Instant now) {
  checks_[index].applied_at = now;
  chosen_ = chosen_ && digest.has_value();
  if (digest) {
    reported(self_, index, *digest, chosen_);
  }
  trim();
}

void DigestTally::reported(NodeId node, Index index, std::uint64_t digest, bool chosen) {
  auto& check = checks_[index];
  check.digests[node] = digest;
  if (chosen && check.chosen != self_) {
    check.chosen = node;
  }
  trim();
}

void DigestTally::trim() {
  if (checks_.size() > kMaxChecks) {
    checks_.erase(checks_.begin());
  }
}

void DigestTally::reset() {
  std::erase_if(checks_, [](const auto& check) { return check.second.applied_at.has_value(); });
  verified_ = Index();
  chosen_ = false;
}

void DigestTally::choose(std::vector<NodeId> replicas, Index log_end) {
  chosen_ = true;
  chosen_among_ = std::move(replicas);
  chosen_after_ = log_end;
}

bool DigestTally::ends_choice(Index index, const Check& check, std::vector<NodeId> voters) const {
  for (const auto node : chosen_among_) {
    if (std::ranges::count(voters, node) == 0) {
      voters.push_back(node);
    }
  }
  const auto majority = member_of_majority(check, voters);
  return !precedes_choice(index) && majority && agrees_with(check, majority);
}

NodeId DigestTally::member_of_majority(const Check& check, const std::vector<NodeId>& voters) {
  std::map<std::uint64_t, std::size_t> votes;
  for (const auto voter : voters) {
    const auto found = check.digests.find(voter);
    if (found != check.digests.end() && 2 * ++votes[found->second] > voters.size()) {
      return voter;
    }
  }
  return {};
}

bool DigestTally::agrees_with(const Check& check, NodeId node) const {
  const auto own = check.digests.find(self_);
  return own != check.digests.end() && own->second == check.digests.at(node);
}

DigestTally::Verdict DigestTally::decide(const std::vector<NodeId>& voters, Instant now) {
  Verdict verdict;
  for (auto at = checks_.lower_bound(verified_); at != checks_.end(); ++at) {
    const auto index = at->first;
    auto& check = at->second;
    if (!check.applied_at) {
      continue;
    }
    const auto majority = member_of_majority(check, voters);
    // Learners that this check has outvoted must not overturn it once they are voters.
    const auto witness = check.chosen ? check.chosen : check.passed ? self_ : majority;
    if (witness && agrees_with(check, witness)) {
      const bool current = check.chosen == self_ || !check.passed;
      chosen_ = chosen_ && !(current && ends_choice(index, check, voters));
      check.passed = true;
      verified_ = index;
      verdict = {};
    } else if (witness && !chosen_) {  // a chosen replica never yields, so one always remains
      return {Verdict::Kind::kOutvoted, index, witness};
    } else if (!check.passed && now - *check.applied_at >= kReportTimeout) {
      const bool differ = std::ranges::any_of(
          check.digests, [&](const auto& report) { return !agrees_with(check, report.first); });
      const auto kind = differ ? Verdict::Kind::kNoMajority : Verdict::Kind::kUnverified;
      verdict = kind > verdict.kind ? Verdict{kind, index} : verdict;
    }
  }
  return verdict;
}

bool DigestTally::has_applied(Index index) const {
  const auto found = checks_.find(index);
  return found != checks_.end() && found->second.applied_at;
}

std::optional<std::uint64_t> DigestTally::verified_digest(Index index) const {
  const auto found = checks_.find(index);
  if (found == checks_.end() || !found->second.passed) {
    return std::nullopt;
  }
  return found->second.digests.at(self_);
}

}  // namespace kvorum::node
