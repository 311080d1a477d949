#include "sim/loads/membership/operator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

constexpr Duration kCommandTimeout = 2s;
constexpr Duration kCommandPause = 30ms;
constexpr Duration kMeanInterruptionDelay = 400ms;
constexpr std::uint64_t kSlowMoveRate = 64 << 10;  // bytes per second

// The clients are slow enough to outlive several changes.
void draw_members(Options& options) {
  Draw draw(chance_of(options.seed, "membership"));
  options.member_ms = draw.maybe(30, {300, 1'500});
  if (options.member_ms == 0) {
    return;
  }
  options.spares = std::min(draw.of({2, 3, 4}), 9 - options.nodes);
  options.nodes += options.spares;
  options.other_list = options.unmount_ms = 0;
  options.faults_end_ms = 20'000;
  options.think_us = std::max<std::int64_t>(options.think_us, 20'000);
  options.free_clients = std::max<std::int64_t>(options.free_clients, 4);
  options.free_operations = 2'000;
  options.free_think_us = 5'000 * options.free_clients;
}

void adapt_members(Options& options) {
  // The operator places `main`, and zones and healing change the voters as it would.
  if (options.placed != 0 || options.zones > 0 || options.heal_ms > 0) {
    options.member_ms = options.member_ms > 0 ? options.member_ms : 1'000;
    options.other_list = options.unmount_ms = 0;
  }
  if (options.liveness != 0 || options.leader_probes != 0 || options.heal_history != 0) {
    options.home_ms = 0;
    options.member_ms = 0;  // the core's quorums must not change
  }
}

}  // namespace

Caller::Args Operator::Step::command() const {
  const auto id = fmt::to_string(node.value());
  switch (kind) {
    case Kind::kRemove:
      return {"KV.MEMBERS", "REMOVE", id};
    case Kind::kForce:
      return {"KV.MEMBERS", "REMOVE", id, "FORCE"};
    case Kind::kIgnoreZones:
      return {"KV.MEMBERS", "REMOVE", id, "IGNOREZONES"};
    case Kind::kCancel:
      return {"KV.MEMBERS", "CANCEL", id};
    case Kind::kReplicas:
      return {"KV.KEYSPACE", "ALTER", keyspace, fmt::format("replicas={}", value)};
    case Kind::kMoveRate:
      return {"CONFIG", "SET", "replica-move-rate", fmt::to_string(value)};
    case Kind::kAdd:
      break;
  }
  const auto address = address_of(node);
  return {"KV.MEMBERS",
          "ADD",
          address.host,
          fmt::to_string(address.client_port),
          fmt::to_string(address.peer_port),
          "ID",
          id};
}

void Operator::prepare() {
  if (options_.placed != 2) {
    return;
  }
  const auto run = [this](const Caller::Args& args) {
    caller_.run_until(10s, [&] { return !caller_.await({NodeId(1)}, args).is_error(); });
  };
  std::vector<std::string> names{"main"};
  if (options_.forwarding != 0) {
    names.emplace_back(options_.scope_clients > 0 ? kScopedKeyspace : kExtraKeyspace);
    caller_.run_until(10s, [&] {
      caller_.await({NodeId(1)}, create_command(names.back()));
      return cluster_.table().find(ByteView(names.back())) != nullptr;
    });
  }
  for (const auto& name : names) {
    run(Step{Step::Kind::kReplicas, NodeId(), kMinPlacedReplicas, name}.command());
  }
}

void Operator::start() {
  if (options_.member_ms > 0) {
    repeat(options_.member_ms * 1ms, [this] {
      if (steps_.empty() && !paused_) {
        plan();
        steps_.empty() ? void() : send();
      }
    });
  }
}

void Operator::pause() {
  paused_ = true;
  ++pauses_;
  caller_.close(conn_);
  std::erase_if(steps_, [](const Step& step) { return step.kind != Step::Kind::kAdd; });
}

void Operator::resume() {
  paused_ = false;
  steps_.empty() ? void() : send();
}

void Operator::remove_destroyed(const std::vector<NodeId>& nodes) {
  for (const auto node : nodes) {
    steps_.push_front({Step::Kind::kForce, node});
  }
}

bool Operator::removes(NodeId node) const {
  return std::ranges::any_of(
      steps_, [node](const Step& step) { return step.removes() && step.node == node; });
}

bool Operator::has_three_voters() const {
  for (const auto& [id, server] : cluster_.servers()) {
    for (const auto partition : cluster_.partitions()) {
      const auto* group = server->running() ? server->node().group(partition) : nullptr;
      if (group != nullptr && group->config().voters.size() < 3) {
        return false;
      }
    }
  }
  return true;
}

// A destroyed member that still seemed up when it was removed is only leaving, and may be a voter.
bool Operator::allows_disk_loss() const {
  const auto& list = cluster_.members();
  return std::ranges::none_of(steps_, &Step::removes) &&
         std::ranges::none_of(list.members, &ClusterMember::forced) &&
         std::ranges::none_of(list.members, &ClusterMember::away) &&
         list.in_state(MemberState::kLost).empty() && list.voters().size() >= 3 &&
         has_three_voters();
}

void Operator::plan() {
  const auto& list = cluster_.members();
  auto active = list.in_state(MemberState::kActive);
  if (active.empty() || active.size() != list.members.size()) {
    return;
  }
  if (options_.placed != 0 && active.size() >= kMinPlacedReplicas) {
    if (const auto& keyspace = choose_keyspace(); random_.chance(keyspace.is_placed() ? 4 : 7, 8)) {
      return plan_replicas(keyspace, active.size());
    }
  }
  std::size_t replicas = 1;
  bool is_first_placement = false;
  for (const auto& keyspace : cluster_.table().keyspaces) {
    if (keyspace.is_placed()) {
      replicas = std::max<std::size_t>(replicas, keyspace.placement.wanted_n);
      is_first_placement = is_first_placement || keyspace.placement.complete == 0;
    }
  }
  const bool may_remove = active.size() > replicas && world_.nemesis().all_whole();
  const auto victim = active[random_.below(active.size())];
  const auto kind = random_.below(5);
  const bool destroys =
      may_remove && kind % 2 == 1 && allows_disk_loss() && world_.nemesis().is_formed();
  const bool adds = has_spare() && (kind < 3 || !may_remove);
  if (destroys) {
    ++counts_["members destroyed"];
    cluster_.destroy(victim);
    steps_.push_back({Step::Kind::kForce, victim});
  } else if (may_remove && (kind >= 3 || !has_spare())) {
    steps_.push_back({Step::Kind::kRemove, victim});
  }
  if (adds) {
    const Step add{Step::Kind::kAdd, std::exchange(next_spare_, next_spare_.next())};
    // No node can join during the first placement, which may be waiting for the destroyed one.
    random_.chance(1, 2) && !is_first_placement ? steps_.push_front(add) : steps_.push_back(add);
  }
}

bool Operator::has_spare() const { return next_spare_.value() <= cluster_.servers().size(); }

void Operator::interrupt_later(NodeId leaving) {
  const int scale = random_.chance(1, 3) ? 10 : 1;  // so that some come too late
  const auto delay = draw_exponential(random_, scale * kMeanInterruptionDelay);
  cluster_.events().after(delay, [this, leaving, pauses = pauses_] {
    if (!stopping_ && pauses == pauses_ && steps_.empty()) {
      interrupt(leaving);
      send();
    }
  });
}

// The replacement joins first, since too few nodes may be left without it.
void Operator::interrupt(NodeId leaving) {
  const auto& list = cluster_.members();
  const bool destroys = has_node(list.in_state(MemberState::kLeaving), leaving) && has_spare() &&
                        world_.nemesis().all_whole() && allows_disk_loss() && random_.chance(1, 2);
  if (!destroys || random_.chance(1, 3)) {
    steps_.push_back({Step::Kind::kCancel, leaving});
  }
  if (!destroys && random_.chance(1, 2)) {
    steps_.push_back({Step::Kind::kRemove, leaving});
  }
  if (destroys) {
    const auto active = list.in_state(MemberState::kActive);
    const auto victim = active[random_.below(active.size())];
    ++counts_["members destroyed during a removal"];
    cluster_.destroy(victim);
    steps_.push_back({Step::Kind::kAdd, std::exchange(next_spare_, next_spare_.next())});
    steps_.push_back({Step::Kind::kForce, victim});
  }
}

void Operator::check_cancelled(NodeId node) {
  const auto& list = cluster_.members();
  const auto active = list.in_state(MemberState::kActive);
  const bool all_vote = active.size() <= kMaxVoters &&
                        std::ranges::all_of(list.members, [](const ClusterMember& member) {
                          return member.zone.empty() && !member.away;
                        });
  if (!has_node(active, node) || (all_vote && !has_node(list.voters(), node))) {
    cluster_.fail(
        Failure::kSafety, "cancelled removal",
        fmt::format("node {} is not a full member again: {}", node.value(), encode(list)));
  }
}

// Prefers `main`, and those that are not placed yet.
const Keyspace& Operator::choose_keyspace() {
  const auto& all = cluster_.table().keyspaces;
  if (options_.forwarding != 0 && all.front().is_placed()) {
    for (const auto& keyspace : all) {
      if (!keyspace.leaderless() && random_.chance(keyspace.is_placed() ? 1 : 3, 4)) {
        return keyspace;
      }
    }
  }
  return all.front();
}

// Alternates between three replicas and more, so that deleted ones return.
void Operator::plan_replicas(const Keyspace& keyspace, std::size_t nodes) {
  const std::size_t current = keyspace.placement.wanted_n;
  if (random_.chance(1, 4)) {
    steps_.push_back({Step::Kind::kMoveRate, NodeId(), random_.below(2) * kSlowMoveRate});
  }
  const auto more =
      current == kMinPlacedReplicas || random_.chance(1, 5) ? 1 + random_.below(2) : 0;
  if (const auto wanted = std::min<std::size_t>(kMinPlacedReplicas + more, nodes);
      wanted != current) {
    steps_.push_back({Step::Kind::kReplicas, NodeId(), wanted, keyspace.name});
  }
}

void Operator::send() {
  // A recovery removes a member that was added but not started.
  if (steps_.front().kind == Step::Kind::kAdd &&
      cluster_.members().is_removed(steps_.front().node)) {
    steps_.pop_front();
    return steps_.empty() ? void() : send();
  }
  const auto node =
      NodeId(1 + static_cast<std::uint32_t>(random_.below(cluster_.servers().size())));
  conn_ = caller_.open(node);
  if (conn_ == 0) {
    return retry();
  }
  caller_.send(conn_, steps_.front().command(), kCommandTimeout,
               [this](const wire::Reply& reply) { on_reply(reply); });
}

void Operator::retry() {
  cluster_.events().after(kCommandPause,
                          [this, pauses = pauses_] { pauses == pauses_ ? send() : void(); });
}

void Operator::on_reply(const wire::Reply& reply) {
  caller_.close(conn_);
  auto& sent = steps_.front();
  if (lacks_zones(reply) && (options_.zones == 1 || options_.zones == 2)) {
    cluster_.fail(Failure::kLiveness, "one or two zones forbid no change", reply.text);
  }
  if (lacks_zones(reply) && sent.kind == Step::Kind::kRemove && random_.chance(1, 4)) {
    sent.kind = Step::Kind::kIgnoreZones;
  }
  const bool cancels = sent.kind == Step::Kind::kCancel;
  const bool insists = sent.kind == Step::Kind::kForce || sent.kind == Step::Kind::kIgnoreZones;
  if (cancels ? has_code(reply, ErrorCode::kRefused) : lacks_zones(reply) && !insists) {
    ++counts_[cancels ? "cancellations refused" : "changes refused for zones"];
    steps_.pop_front();
    return steps_.empty() ? void() : retry();
  }
  if (reply.is_error()) {
    sent.may_repeat = sent.may_repeat || !has_code(reply, ErrorCode::kBusy);
    return retry();
  }
  const auto step = steps_.front();
  steps_.pop_front();
  ++counts_[step.kind == Step::Kind::kAdd ? "members added"
            : step.removes()              ? "members removed"
            : cancels                     ? "removals cancelled"
                                          : "placement changes"];
  if (step.kind == Step::Kind::kAdd) {
    cluster_.servers().at(step.node)->admit(
        decode_members(reply.elements.at(1).text).value_or(MemberList()));
    cluster_.start(step.node);
  } else if (cancels) {
    check_cancelled(step.node);
  } else if (step.kind == Step::Kind::kRemove && !step.may_repeat && random_.chance(1, 2)) {
    interrupt_later(step.node);
  }
  steps_.empty() ? void() : retry();
}

const LoadType kOperator = {
    .draw_first = draw_members, .exclude = adapt_members, .create = create_load<Operator>};

}  // namespace kvorum::sim
