#include "node/reporting/sentinel/primary.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/parse.h"
#include "base/words.h"
#include "model/command.h"

namespace kvorum::node {

NodeId Primary::node(ByteView name) const {
  if (name == default_name()) {
    return node_;
  }
  const auto found = of_keyspaces_.find(name);
  return found != of_keyspaces_.end() && membership_.contains(found->second) ? found->second
                                                                             : NodeId();
}

std::vector<NodeId> Primary::replicas(ByteView name) const {
  auto nodes = membership_.nodes();
  const auto holders = holders_.find(name);
  std::erase_if(nodes, [&](NodeId id) {
    return id == node(name) || (holders != holders_.end() && !has_node(holders->second, id));
  });
  return nodes;
}

std::vector<ByteView> Primary::names() const {
  std::vector<ByteView> all{default_name()};
  for (const auto& [name, nodes] : holders_) {
    if (name != default_name()) {
      all.emplace_back(name);
    }
  }
  return all;
}

bool Primary::is_primary(NodeId id) const {
  return id == node_ ||
         std::ranges::any_of(holders_, [&](const auto& one) { return node(one.first) == id; });
}

bool Primary::is_usable(NodeId id) const {
  const auto health = monitor_.health(id);
  return health != NodeHealth::kDown && (health != NodeHealth::kUnavailable || !alternative_to(id));
}

bool Primary::is_confirmed(ByteView name, std::uint64_t round) const {
  const auto id = node(name);
  return is_usable(id) && monitor_.confirms(id, round) && monitor_.majority_confirms(round);
}

NodeId Primary::ready_holder(ByteView name, NodeId excluded, const ByName& assigned) const {
  const auto holders = holders_.find(name);
  auto ready = holders == holders_.end() ? std::vector<NodeId>() : holders->second;
  std::erase_if(ready, [&](NodeId id) {
    return id == excluded || monitor_.health(id) != NodeHealth::kReady;
  });
  const auto rank = [&](NodeId id) {
    return std::pair(name != default_name() || id != preferred_,
                     std::ranges::count(assigned, id, &ByName::value_type::second));
  };
  return ready.empty() ? NodeId() : std::ranges::min(ready, {}, rank);
}

bool Primary::needs_successor(ByteView name) const {
  const auto id = node(name);
  const auto holders = holders_.find(name);
  return !is_usable(id) || (holders != holders_.end() && !has_node(holders->second, id) &&
                            ready_holder(name, id, {}));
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
  refresh_keyspaces();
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

void Primary::refresh_keyspaces() {
  const auto stored = meta_.machine().get(kKeyspacesKey);
  if (!stored || *stored == keyspaces_record_) {
    return;
  }
  keyspaces_record_ = *stored;
  ByteView rest = keyspaces_record_;
  keyspaces_epoch_ = parse_number<std::uint64_t>(take_until(rest, ' ')).value_or(0);
  of_keyspaces_.clear();
  while (!rest.empty()) {
    const Bytes name(take_until(rest, ':'));
    of_keyspaces_[name] = NodeId(parse_number<NodeId::rep>(take_until(rest, ' ')).value_or(0));
  }
  suspicion_.reset();
}

void Primary::supervise() {
  auto replaced = names();
  std::erase_if(replaced, [this](ByteView name) { return !needs_successor(name); });
  if (replaced.empty()) {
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
      monitor_.majority_confirms(suspicion_->round) && replace(replaced)) {
    suspicion_.reset();
  }
}

Result<void> Primary::fail_over(ByteView name) {
  if (ready_holder(name, NodeId(), {}) && !ready_holder(name, node(name), {})) {
    return fail(ErrorCode::kGeneric, "no other node with a replica is ready to become the primary");
  }
  return replace({name});
}

Result<void> Primary::replace(const std::vector<ByteView>& replaced) {
  auto next = of_keyspaces_;
  std::erase_if(next, [this](const auto& one) { return !holders_.contains(one.first); });
  auto next_default = node_;
  for (const auto name : replaced) {
    const auto holder = ready_holder(name, node(name), next);
    const auto successor = holder ? holder : alternative_to(node(name));
    if (!successor) {
      return fail(ErrorCode::kGeneric, "no other node is ready to become the primary");
    }
    (name == default_name() ? next_default : next[Bytes(name)]) = successor;
  }
  if (meta_.has_proposals()) {
    return fail(ErrorCode::kBusy, "a failover or another cluster change is in progress");
  }
  if (next_default != node_) {
    propose(kKey, record_, fmt::format("{} {}", epoch_ + 1, next_default.value()));
  }
  if (next != of_keyspaces_) {
    auto record = std::to_string(keyspaces_epoch_ + 1);
    for (const auto& [name, id] : next) {
      record += fmt::format(" {}:{}", name, id.value());
    }
    propose(kKeyspacesKey, keyspaces_record_, record);
  }
  return {};
}

void Primary::propose(ByteView key, ByteView before, ByteView after) {
  Command command;
  command.op = Op::kCas;
  command.args = {key, before, after};
  if (before.empty()) {
    command.flags |= kExpectAbsent;
  }
  meta_.propose(command, ConnId());
}

}  // namespace kvorum::node
