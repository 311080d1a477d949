#include "sim/loads/leaders/leader_homes.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "model/keyspaces/partitions.h"

namespace kvorum::sim {
namespace {

constexpr Duration kHomeVoterTimeout = 20s;
constexpr Duration kHomecomingTimeout = 930s;  // more than the longest backoff
constexpr Duration kLeaderRestTime = 8s;       // more than a new leader waits
constexpr int kLeaderRestAttempts = 6;

// Empty if none of the preferred zones has a node.
std::string home_zone(const Cluster& cluster, const Keyspace& keyspace) {
  for (const auto& zone : keyspace.leader_zones) {
    if (std::ranges::count(cluster.members().members, zone, &ClusterMember::zone) > 0) {
      return zone;
    }
  }
  return {};
}

using RoleTest = std::function<bool(NodeId, PartitionId)>;

// Names a partition for which no node of its home zone has the role. Empty if there is none.
std::string find_empty_home(const Cluster& cluster, const RoleTest& has_role) {
  for (const auto& keyspace : cluster.table().keyspaces) {
    const auto home = home_zone(cluster, keyspace);
    for (const auto id : partitions_of(keyspace)) {
      const auto serves = [&](const ClusterMember& member) {
        return member.zone == home && has_role(member.id, id);
      };
      if (!home.empty() && std::ranges::none_of(cluster.members().members, serves)) {
        return fmt::format("partition {} prefers {}", id.value(), home);
      }
    }
  }
  return {};
}

void require_leaders_home(Caller& caller) {
  auto& cluster = caller.cluster();
  const auto require = [&](const char* role, Duration timeout, const RoleTest& has_role) {
    if (!caller.run_until(timeout, [&] { return find_empty_home(cluster, has_role).empty(); })) {
      cluster.fail(
          Failure::kLiveness, "leaders come home",
          fmt::format("{}, and has no {} there", find_empty_home(cluster, has_role), role));
    }
  };
  require("voter", kHomeVoterTimeout,
          [&](NodeId node, PartitionId id) { return cluster.votes(node, id); });
  require("leader", kHomecomingTimeout,
          [&](NodeId node, PartitionId id) { return cluster.leader(id) == node; });
}

void require_leaders_at_rest(Caller& caller) {
  auto& cluster = caller.cluster();
  for (int attempt = 0; attempt < kLeaderRestAttempts; ++attempt) {
    const auto before = cluster.watch().elections();
    caller.run_for(kLeaderRestTime);
    if (cluster.watch().elections() == before) {
      return;
    }
  }
  cluster.fail(Failure::kLiveness, "leaders come to rest",
               "elections continue without a new fault");
}

class LeaderProbes {
 public:
  explicit LeaderProbes(Caller& caller) : caller_(caller), cluster_(caller.cluster()) {}

  void run() {
    prefer(zone_of(cluster_.options(), kProbed));
    require_leaders_home(caller_);
    caller_.run_for(1s);
    require_no_election(kLeaderRestTime, "although all leaders are at home");
    fail_twice();
    break_link();
    move_away();
  }

 private:
  static constexpr NodeId kProbed{1};
  static constexpr NodeId kOther{2};

  void fail_twice() {
    for (const Duration wait : {25s, 55s}) {
      cluster_.kill(kProbed);
      caller_.run_for(5s);
      cluster_.start(kProbed);
      require_no_return(wait, "too soon after its crash");
      require_leaders_home(caller_);
    }
  }

  void break_link() {
    cluster_.fault(rule(FaultKind::kCut, kOther, 25s));
    caller_.run_for(8s);
    prefer(zone_of(cluster_.options(), kOther));
    require_no_election(15s, "although only node 3 has all links");
  }

  void move_away() {
    prefer("any");
    const auto leads_some = [this] { return leads(); };
    if (!caller_.run_until(kHomecomingTimeout, leads_some)) {
      cluster_.fail(Failure::kLiveness, "leaders spread",
                    "node 1 leads nothing after its link healed");
    }
    set_round_trip(60ms);
    if (!caller_.run_until(120s, std::not_fn(leads_some))) {
      cluster_.fail(Failure::kLiveness, "leaders are near a majority",
                    "node 1 leads from 60 ms away");
    }
    set_round_trip(18ms);
    require_no_return(90s, "although it is barely within the distance limit");
  }

  static FaultCommand rule(FaultKind kind, NodeId other, Duration lasts) {
    FaultCommand command;
    command.verb = FaultCommand::Verb::kRule;
    command.kind = kind;
    command.a = kProbed;
    command.b = other;
    command.lasts = lasts;
    return command;
  }
  void set_round_trip(Duration time) {
    auto command = rule(FaultKind::kDelay, NodeId(), Duration());
    command.delay = time / 2;
    cluster_.fault(command);
  }
  void prefer(const std::string& zones) {
    caller_.insist({NodeId(3)}, {"KV.KEYSPACE", "ALTER", "main", "leaders=" + zones});
  }
  bool leads() const {
    const auto ids = partitions_of(*cluster_.table().find(KeyspaceId()));
    return std::any_of(ids.begin(), ids.end(),
                       [this](PartitionId id) { return cluster_.leader(id) == kProbed; });
  }
  void require_no_return(Duration time, const char* why) {
    if (caller_.run_until(time, [this] { return leads(); })) {
      cluster_.fail(Failure::kLiveness, "leaders come to rest",
                    fmt::format("node 1 leads again {}", why));
    }
  }
  void require_no_election(Duration time, const char* why) {
    const auto before = cluster_.watch().elections();
    if (caller_.run_until(time, [&] { return cluster_.watch().elections() != before; })) {
      cluster_.fail(Failure::kLiveness, "leaders come to rest",
                    fmt::format("a leader moves {}", why));
    }
  }

  Caller& caller_;
  Cluster& cluster_;
};

}  // namespace

bool LeaderHomes::is_enabled() const { return options_.home_ms > 0 && options_.zones > 0; }

void LeaderHomes::start() {
  if (is_enabled()) {
    repeat(options_.home_ms * 1ms, [this] { change_preference(); });
  }
}

// The cluster refuses some of these: for a leaderless keyspace, or with a zone that has no member.
void LeaderHomes::change_preference() {
  const auto& keyspaces = cluster_.table().keyspaces;
  if (keyspaces.empty()) {
    return;
  }
  const auto& name = keyspaces[random_.chance(1, 2) ? 0 : random_.below(keyspaces.size())].name;
  const auto any_zone = [this] { return zone_of(options_, caller_.any_node(random_)); };
  auto zones = any_zone();
  if (const auto second = any_zone(); second != zones) {
    zones = random_.chance(1, 8) ? "any" : zones + "," + second;
  }
  caller_.call({caller_.any_node(random_)}, {"KV.KEYSPACE", "ALTER", name, "leaders=" + zones},
               [this](const wire::Reply& reply) { changes_ += reply.text == "OK" ? 1 : 0; });
}

void LeaderHomes::report(Outcome& outcome) {
  if (is_enabled()) {
    outcome.counts["leader preferences"] = changes_;
  }
}

void LeaderHomes::drill() {
  if (is_enabled()) {
    if (options_.lease_fault_ms == 0) {  // those faults pin leaders
      require_leaders_home(caller_);
    }
    require_leaders_at_rest(caller_);
  }
  if (options_.leader_probes != 0 && options_.nodes == 3 && options_.zones == 3 &&
      cluster_.failure() == Failure::kNone) {
    LeaderProbes(caller_).run();
  }
}

const LoadType kLeaderHomes = {.create = create_load<LeaderHomes>};

}  // namespace kvorum::sim
