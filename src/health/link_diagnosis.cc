#include "health/link_diagnosis.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/words.h"
#include "health/problems.h"
#include "model/cluster/peer_thresholds.h"

namespace kvorum::status {
namespace {

// A node whose links lose fewer messages is not silent for long.
constexpr std::uint32_t kBlockingDropPercent = 50;
// Of one core. A node that uses this much may be the bottleneck itself, rather than its link.
constexpr std::uint64_t kSaturatedCpuPercent = 80;

bool blocks_link(const FaultCommand& rule, NodeId a, NodeId b) {
  return rule.covers(a, b) &&
         (rule.kind == FaultKind::kCut || rule.kind == FaultKind::kMute ||
          rule.kind == FaultKind::kHold ||
          (rule.kind == FaultKind::kDrop && rule.percent >= kBlockingDropPercent));
}

bool delays_link(const FaultCommand& rule, NodeId a, NodeId b) {
  return rule.covers(a, b) && rule.kind == FaultKind::kDelay && rule.delay >= kCongestedDelay;
}

bool slows_link(const FaultCommand& rule, NodeId a, NodeId b) {
  return delays_link(rule, a, b) || (rule.covers(a, b) && rule.kind == FaultKind::kBandwidth);
}

}  // namespace

LinkDiagnosis::LinkDiagnosis(const HealthFacts& facts, const Availability& availability)
    : facts_(facts), availability_(availability) {
  read_faults();
  cut_off_ = members_where(facts, [this](const NodeFacts& node) { return is_cut_off(node); });
  const auto present = members_where(facts, [this](const NodeFacts& node) {
    return has_node(cut_off_, node.id) ||
           (availability_.is_running(node.id) && node.membership != MemberState::kJoining);
  });
  for (const auto a : present) {
    for (const auto b : present) {
      if (a < b) {
        add_link(a, b);
      }
    }
  }
  std::erase_if(cut_off_, [this](NodeId node) {
    return std::ranges::none_of(
        links_, [node](const FailingLink& link) { return link.from == node || link.to == node; });
  });
}

// Reports have the rules in the syntax of KV.FAULT. One that this release lacks is skipped.
void LinkDiagnosis::read_faults() {
  NodeIds members;
  std::set<ByteView> rules;
  for (const auto& node : facts_.nodes) {
    members.push_back(node.id);
    for (const auto& fault : node.summary.faults) {
      rules.insert(ByteView(fault.rule).substr(0, fault.rule.find(" for ")));
    }
  }
  for (const auto rule : rules) {
    if (auto command = parse_fault(split_words(rule), members);
        command && command->verb == FaultCommand::Verb::kRule) {
      faults_.push_back({std::string(rule), std::move(*command)});
    }
  }
}

// The last report of a node that has just died still arrives in time, but it denies no link.
bool LinkDiagnosis::is_cut_off(const NodeFacts& node) const {
  if (availability_.is_running(node.id)) {
    return false;
  }
  const auto self = facts_.self;
  if (is_full(self, node.id) ||
      (reported_link(node.id, self) != nullptr && delivers(self, node.id) == false)) {
    return true;
  }
  return !faults_.empty() && std::ranges::all_of(facts_.nodes, [&](const NodeFacts& other) {
    return !other.answers || std::ranges::any_of(faults_, [&](const InjectedFault& fault) {
      return blocks_link(fault.command, node.id, other.id);
    });
  });
}

void LinkDiagnosis::add_link(NodeId a, NodeId b) {
  using Cause = FailingLink::Cause;
  const bool is_linked = availability_.are_linked(a, b);
  const bool full = is_full(a, b);
  const auto is_saturated = [this](NodeId node) {
    return find_node(node)->vitals.cpu_percent.value_or(0) >= kSaturatedCpuPercent;
  };
  const bool is_delayed = std::ranges::any_of(
      faults_, [&](const InjectedFault& fault) { return delays_link(fault.command, a, b); });
  if (is_linked && (!full || is_delayed || is_saturated(a) || is_saturated(b))) {
    return;
  }
  bool is_injected = false;
  for (auto& fault : faults_) {
    if (blocks_link(fault.command, a, b) || (full && slows_link(fault.command, a, b))) {
      is_injected = fault.fails_link = true;
    }
  }
  if (is_injected || full) {
    return links_.push_back({a, b, is_injected ? Cause::kInjected : Cause::kFull});
  }
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    if (const auto reverse = delivers(to, from); delivers(from, to) == false && reverse != false) {
      return links_.push_back({from, to, Cause::kOneWay, reverse.has_value()});
    }
  }
  links_.push_back({a, b, Cause::kDown});
}

const NodeFacts* LinkDiagnosis::find_node(NodeId id) const {
  const auto found = std::ranges::find(facts_.nodes, id, &NodeFacts::id);
  return found == facts_.nodes.end() ? nullptr : &*found;
}

const Link* LinkDiagnosis::reported_link(NodeId from, NodeId to) const {
  const auto* node = find_node(from);
  if (node == nullptr) {
    return nullptr;
  }
  const auto found = std::ranges::find(node->summary.links, to.value(), &Link::to);
  return found == node->summary.links.end() ? nullptr : &*found;
}

// Empty if that is unknown. Each node sends on a connection of its own, and reports a round trip
// only while the peer's probes arrive.
std::optional<bool> LinkDiagnosis::delivers(NodeId from, NodeId to) const {
  const auto* sender = reported_link(from, to);
  const auto* receiver = reported_link(to, from);
  if (receiver != nullptr && receiver->rtt_usec) {
    return true;
  }
  if (sender != nullptr && !sender->up) {
    return false;
  }
  if (receiver == nullptr) {
    return std::nullopt;
  }
  // A receiver that could never connect has no round trip, although the probes arrive.
  return sender != nullptr && !receiver->up;
}

bool LinkDiagnosis::is_full(NodeId a, NodeId b) const {
  const auto reports = [this](NodeId reporter, NodeId peer) {
    const auto* node = find_node(reporter);
    return node != nullptr && has_node(node->vitals.full_links, peer);
  };
  return reports(a, b) || reports(b, a);
}

}  // namespace kvorum::status
