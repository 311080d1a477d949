#include "node/failover/primary.h"

#include <fmt/format.h>

#include <vector>

#include "base/parse.h"
#include "model/command.h"

namespace kvorum::node {

bool Primary::is_usable() const {
  const auto health = monitor_.health(node_);
  return health != NodeHealth::kDown &&
         (health != NodeHealth::kUnavailable || !alternative_to(node_));
}

bool Primary::is_confirmed(std::uint64_t round) const {
  return is_usable() && monitor_.confirms(node_, round) && monitor_.majority_confirms(round);
}

NodeId Primary::alternative_to(NodeId excluded) const {
  std::vector<NodeId> ranked{node_, preferred_};
  ranked.insert(ranked.end(), membership_.nodes().begin(), membership_.nodes().end());
  for (const auto node : ranked) {
    if (node != excluded && monitor_.health(node) == NodeHealth::kReady) {
      return node;
    }
  }
  return {};
}

void Primary::refresh(NodeId preferred) {
  preferred_ = preferred;
  const auto stored = meta_.machine().get(kKey);
  if (!stored || *stored == record_) {
    return;
  }
  record_ = *stored;
  const auto blank = record_.find(' ');
  const NodeId node(parse_number<NodeId::rep>(record_.substr(blank + 1)).value_or(0));
  node_ = membership_.contains(node) ? node : NodeId();
  epoch_ = parse_number<std::uint64_t>(record_.substr(0, blank)).value_or(0);
  suspicion_.reset();
  runtime_.log(LogLevel::kInfo,
               fmt::format("Sentinel: node {} is the primary (epoch {})", node_.value(), epoch_));
}

void Primary::supervise() {
  if (is_usable()) {
    return suspicion_.reset();
  }
  const auto now = runtime_.now().mono;
  if (!suspicion_ || monitor_.is_isolated()) {
    suspicion_ = {now, monitor_.next_round()};
  }
  // The fault may be this node's: it may have been paused, or be partitioned itself. A proposal
  // would outlast that and replace a healthy primary.
  if (meta_.raft().role() == raft::Role::kLeader &&
      now - suspicion_->since >= monitor_.interval() &&
      monitor_.majority_confirms(suspicion_->round) && fail_over()) {
    suspicion_.reset();
  }
}

Result<void> Primary::fail_over() {
  const auto successor = alternative_to(node_);
  if (!successor) {
    return fail(ErrorCode::kGeneric, "no other node is ready to become the primary");
  }
  if (meta_.has_proposals()) {
    return fail(ErrorCode::kBusy, "a failover or another cluster change is in progress");
  }
  const auto next = fmt::format("{} {}", epoch_ + 1, successor.value());
  Command command;
  command.op = Op::kCas;
  command.args = {kKey, record_, next};
  if (record_.empty()) {
    command.flags |= kExpectAbsent;
  }
  meta_.propose(command, ConnId());
  return {};
}

}  // namespace kvorum::node
