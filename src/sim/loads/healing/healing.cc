#include "sim/loads/healing/healing.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "model/cluster/meta.h"
#include "sim/loads/healing/healing_histories.h"
#include "sim/loads/healing/healing_runner.h"

namespace kvorum::sim {
namespace {

constexpr const char* kHealingSetting = "replace-replicas-after";
constexpr const char* kSingleLoss = "kill 0, wait 5, healed-if-possible, copied-once";
constexpr Duration kMarkPollInterval = 100ms;
constexpr Duration kHealingRestTimeout = 120s;
constexpr Duration kLedgerWarmUp = 2s;  // it creates its keyspaces

// False also if one of them is not an active member with a zone.
bool keeps_zone_rule(const MemberList& list, const std::vector<NodeId>& nodes) {
  std::map<std::string, std::size_t> counts;
  return std::ranges::all_of(nodes, [&](NodeId node) {
    const auto* member = list.find(node);
    return member != nullptr && member->state == MemberState::kActive && !member->zone.empty() &&
           2 * ++counts[member->zone] < nodes.size();
  });
}

void adapt_to_healing(Options& options) {
  if (options.heal_history != 0) {
    adapt_to_history(options);
  } else if (options.liveness != 0 || options.leader_probes != 0) {
    options.heal_ms = 0;
  }
}

}  // namespace

void Healing::prepare() {
  if (options_.heal_ms > 0 && options_.heal_history == 0) {
    turn_on();
  }
}

void Healing::turn_on() {
  require({"CONFIG", "SET", kHealingSetting, fmt::format("{}ms", options_.heal_ms)});
  is_on_ = true;
}

void Healing::require(const Caller::Args& command) {
  wire::Reply reply;
  if (!caller_.run_until(kHealingRestTimeout, [&] {
        reply = caller_.await({cluster_.nodes_in_service().front()}, command);
        return !reply.is_error();
      })) {
    cluster_.fail(Failure::kLiveness, "not converged",
                  fmt::format("{} is answered -{}", fmt::join(command, " "), reply.text));
  }
}

bool Healing::has_marks() const {
  return std::ranges::any_of(cluster_.members().members, &ClusterMember::away);
}

// The final checks of other loads cut nodes off, and expect the replicas to stay where they are.
void Healing::stop() {
  if (!is_on_) {
    return;
  }
  cluster_.events().after(kMarkPollInterval, [this] {
    const auto leader = cluster_.leader(kMetaPartition);
    if (has_marks() || !leader) {
      return stop();
    }
    caller_.call({*leader}, {"CONFIG", "SET", kHealingSetting, "0"},
                 [this](const wire::Reply& reply) {
                   is_on_ = reply.is_error();
                   stop();
                 });
  });
}

std::string Healing::unfinished() const {
  return has_marks() ? "a member is still marked away" : is_on_ ? "healing is still on" : "";
}

void Healing::on_iteration(const Server&) {
  if (options_.heal_ms == 0) {
    return;
  }
  for (const auto& member : table_.members.members) {
    if (operator_.removes(member.id)) {
      removals_.insert(member.id);
    }
  }
  if (table_.version == cluster_.table().version) {
    return;
  }
  const auto before = std::exchange(table_, cluster_.table());
  if (table_.version < before.version) {
    return;  // a recovery has lost the latest changes
  }
  check_members(before.members);
  check_replacement(before.members.voters(), table_.members.voters(), "voters replaced");
  for (const auto& keyspace : table_.keyspaces) {
    const auto* old = before.find(keyspace.id);
    if (old == nullptr || !old->is_placed() || !keyspace.is_placed()) {
      continue;
    }
    for (std::size_t i = 0; i < std::min(keyspace.partitions, old->partitions); ++i) {
      check_replacement(old->placement.replicas[i], keyspace.placement.replicas[i],
                        "replicas replaced");
    }
  }
}

void Healing::check_members(const MemberList& before) {
  for (const auto& old : before.members) {
    const auto* member = table_.members.find(old.id);
    if (member != nullptr && member->away != old.away) {
      ++counts_[member->away ? "members marked away" : "marks cleared"];
    }
    if (old.away && (member == nullptr || member->state > MemberState::kActive) &&
        !removals_.contains(old.id) && !cluster_.is_destroyed(old.id)) {
      cluster_.fail(Failure::kSafety, "healing removes no member",
                    fmt::format("nobody asked to remove node {}", old.id.value()));
    }
  }
}

void Healing::check_replacement(const std::vector<NodeId>& before, const std::vector<NodeId>& after,
                                const char* count) {
  const auto& list = table_.members;
  const auto is_replaced = [&](const ClusterMember& member) {
    return member.away && has_node(before, member.id) && !has_node(after, member.id);
  };
  if (before.size() != after.size() || std::ranges::none_of(list.members, is_replaced)) {
    return;
  }
  ++counts_[count];
  const auto lacks_zone = [](const ClusterMember& member) { return member.zone.empty(); };
  if (std::ranges::none_of(list.members, lacks_zone) && keeps_zone_rule(list, before) &&
      !keeps_zone_rule(list, after)) {
    cluster_.fail(
        Failure::kSafety, "healing keeps the zone rule",
        fmt::format("a group moves from {} to {}", join_nodes(before), join_nodes(after)));
  }
}

void Healing::await_rest() {
  if (!caller_.run_until(kHealingRestTimeout + options_.heal_ms * 1ms,
                         [this] { return !has_marks() && cluster_.unrest().empty(); })) {
    cluster_.fail(Failure::kLiveness, "not converged",
                  "with healing, " + (has_marks() ? unfinished() : cluster_.unrest()));
  }
}

void Healing::drill() {
  if (options_.heal_ms == 0 || cluster_.failure() != Failure::kNone) {
    return;
  }
  const auto on_removal = [this](NodeId node) { removals_.insert(node); };
  if (options_.heal_history == 0) {
    require({"CONFIG", "SET", "replica-move-rate", "0"});
    await_rest();
    turn_on();
    run_healing_history(caller_, kSingleLoss, on_removal);
    return await_rest();
  }
  const auto history = healing_history(options_);
  require({"KV.KEYSPACE", "ALTER", "main", fmt::format("replicas={}", history.shape.replicas)});
  turn_on();
  ledger_.start();
  caller_.run_for(kLedgerWarmUp + options_.heal_ms * 1ms);  // all members' clocks restart
  await_rest();
  run_healing_history(caller_, history.events, on_removal);
  ledger_.stop();
  await_rest();
  const auto entries = ledger_.read(caller_, cluster_.nodes_in_service().front()).entries;
  ledger_.check_entries(entries, cluster_.now(), cluster_.now(), Loss(), "the healed cluster");
  counts_["writes during healing"] = entries.size();
}

void draw_healing(Options& options, std::uint64_t percent) {
  Draw draw(chance_of(options.seed, "healing"));
  if (options.placed != 0 && draw.maybe(percent, {1}) != 0) {
    options.heal_ms = draw.of({1'000, 1'000, 2'000});
    options.absence_ms = draw.of({2'500, 5'000});
  }
}

Options draw_healing_run(std::uint64_t seed) {
  auto options = seed % 2 == 0 ? draw_placed_run(seed) : draw_forwarded_run(seed);
  draw_healing(options, 100);
  // Nothing is healed while over a third of the members are silent.
  Draw draw(chance_of(seed, "healing run"));
  options.nodes += draw.of({0, 1});
  const auto rarity = draw.of({1, 4, 8});
  for (const auto kind : {&Options::crash_ms, &Options::cut_ms, &Options::pause_ms,
                          &Options::zone_ms, &Options::member_ms}) {
    options.*kind *= rarity;
  }
  options.faults_end_ms = 10'000;
  return options;
}

const LoadType kHealing = {.draw = [](Options& options) { draw_healing(options, 20); },
                           .require = adapt_to_healing,
                           .create = create_load<Healing>};

}  // namespace kvorum::sim
