#include "node/reporting/sentinel/primary.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "base/words.h"
#include "model/command.h"

namespace kvorum::node {

NodeId Primary::node(ByteView name) const {
  if (name == default_name()) {
    return node_;
  }
  const auto found = others_.find(name);
  return found != others_.end() && membership_.contains(found->second) ? found->second : NodeId();
}

const MasterName& Primary::describe(ByteView name) const {
  static const MasterName kAnyNode;
  const auto found = names_.find(name);
  return found != names_.end() ? found->second : kAnyNode;
}

std::vector<NodeId> Primary::replicas(ByteView name) const {
  const auto& master = describe(name);
  auto nodes = master.is_zone() ? master.zone : membership_.nodes();
  std::erase_if(nodes, [&](NodeId id) { return id == node(name) || !master.has_data(id); });
  return nodes;
}

std::vector<ByteView> Primary::names() const {
  std::vector<ByteView> all{default_name()};
  for (const auto& [name, master] : names_) {
    if (name != default_name() &&
        (!master.is_zone() || others_.contains(name) || wanted_.contains(name))) {
      all.emplace_back(name);
    }
  }
  return all;
}

void Primary::on_lookup(std::optional<ByteView> name) {
  for (const auto& [known, master] : names_) {
    if (master.is_zone() && name.value_or(known) == known && !others_.contains(known)) {
      wanted_.insert(known);
    }
  }
}

bool Primary::is_primary(NodeId id) const {
  return std::ranges::any_of(names(), [&](ByteView name) { return node(name) == id; });
}

bool Primary::is_usable(NodeId id) const {
  const auto health = monitor_.health(id);
  return health != NodeHealth::kDown && (health != NodeHealth::kUnavailable || !alternative_to(id));
}

bool Primary::is_confirmed(ByteView name, std::uint64_t round) const {
  const auto id = node(name);
  return is_usable(id) && monitor_.confirms(id, round) && monitor_.majority_confirms(round);
}

NodeId Primary::successor(ByteView name, const ByName& assigned) const {
  const auto& master = describe(name);
  auto ready = membership_.nodes();
  std::erase_if(ready, [&](NodeId id) {
    return id == node(name) || monitor_.health(id) != NodeHealth::kReady;
  });
  const bool serves_main = name == default_name() || master.is_zone();
  const auto order = [&](NodeId id) {
    return std::tuple(!master.has_data(id), master.rank(id), !serves_main || id != preferred_,
                      std::ranges::count(assigned, id, &ByName::value_type::second));
  };
  return ready.empty() ? NodeId() : std::ranges::min(ready, {}, order);
}

bool Primary::needs_successor(ByteView name) const {
  const auto id = node(name);
  const auto& master = describe(name);
  const auto is_better = [&](const auto& other) {
    const auto& [node, since] = other;
    if (monitor_.health(node) != NodeHealth::kReady || !master.has_data(node)) {
      return false;
    }
    return !master.has_data(id) ||
           (master.rank(node) < master.rank(id) && runtime_.now().mono - since >= kReturnDelay &&
            !left_at_.contains({Bytes(name), node}));
  };
  return !is_usable(id) || std::ranges::any_of(ready_since_, is_better);
}

// An election, such as the one that brings the leader back, is no interruption.
void Primary::note_readiness() {
  std::erase_if(left_at_, [this](const auto& one) {
    return runtime_.now().mono - one.second >= kReturnDelay;
  });
  std::erase_if(ready_since_, [this](const auto& one) {
    return !membership_.contains(one.first) ||
           monitor_.health(one.first) >= NodeHealth::kUnavailable;
  });
  for (const auto node : membership_.nodes()) {
    if (monitor_.health(node) == NodeHealth::kReady) {
      ready_since_.try_emplace(node, runtime_.now().mono);
    }
  }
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
  refresh_others();
  const auto stored = meta_.machine().get(kKey);
  if (!stored || *stored == record_) {
    return;
  }
  record_ = *stored;
  const auto blank = record_.find(' ');
  const NodeId node(parse_number<NodeId::rep>(record_.substr(blank + 1)).value_or(0));
  left_at_[{Bytes(default_name()), node_}] = runtime_.now().mono;
  node_ = membership_.contains(node) ? node : NodeId();
  epoch_ = parse_number<std::uint64_t>(record_.substr(0, blank)).value_or(0);
  suspicion_.reset();
  runtime_.log(LogLevel::kInfo,
               fmt::format("Sentinel: node {} is the primary (epoch {})", node_.value(), epoch_));
}

void Primary::refresh_others() {
  const auto stored = meta_.machine().get(kOthersKey);
  if (!stored || *stored == others_record_) {
    return;
  }
  others_record_ = *stored;
  ByteView rest = others_record_;
  others_epoch_ = parse_number<std::uint64_t>(take_until(rest, ' ')).value_or(0);
  const auto before = std::exchange(others_, {});
  while (!rest.empty()) {
    const Bytes name(take_until(rest, ':'));
    others_[name] = NodeId(parse_number<NodeId::rep>(take_until(rest, ' ')).value_or(0));
    wanted_.erase(name);
  }
  for (const auto& [name, id] : before) {
    if (node(name) != id) {
      left_at_[{name, id}] = runtime_.now().mono;
    }
  }
  suspicion_.reset();
}

void Primary::supervise() {
  note_readiness();
  std::erase_if(wanted_, [this](const Bytes& name) { return !names_.contains(name); });
  if (!wanted_.empty() && !monitor_.is_isolated() && replace({wanted_.begin(), wanted_.end()})) {
    return;
  }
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
  const auto& master = describe(name);
  if (master.holders && master.has_data(node(name)) &&
      monitor_.health(node(name)) == NodeHealth::kReady && !master.has_data(successor(name, {}))) {
    return fail(ErrorCode::kGeneric, "no other node with a replica is ready to become the primary");
  }
  return replace({name});
}

Result<void> Primary::replace(const std::vector<ByteView>& replaced) {
  auto next = others_;
  std::erase_if(next, [this](const auto& one) { return !names_.contains(one.first); });
  auto next_default = node_;
  for (const auto name : replaced) {
    const auto chosen = successor(name, next);
    if (!chosen) {
      return fail(ErrorCode::kGeneric, "no other node is ready to become the primary");
    }
    (name == default_name() ? next_default : next[Bytes(name)]) = chosen;
  }
  if (meta_.has_proposals()) {
    return fail(ErrorCode::kBusy, "a failover or another cluster change is in progress");
  }
  if (next_default != node_) {
    propose(kKey, record_, fmt::format("{} {}", epoch_ + 1, next_default.value()));
  }
  if (next != others_) {
    auto record = std::to_string(others_epoch_ + 1);
    for (const auto& [name, id] : next) {
      record += fmt::format(" {}:{}", name, id.value());
    }
    propose(kOthersKey, others_record_, record);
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
