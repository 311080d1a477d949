#include "sim/engine/nemesis.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>
#include <vector>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "raft/raft.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

using std::chrono::milliseconds;

// Until one meets the damage of a running server's disk.
constexpr std::uint64_t kMostWrites = 200;
constexpr std::uint64_t kMostRoom = 10'000;  // bytes on a full disk

}  // namespace

Nemesis::Nemesis(Cluster& cluster, std::function<bool()> allows_disk_loss)
    : cluster_(cluster),
      options_(cluster.options()),
      events_(cluster.events()),
      network_(cluster.network()),
      servers_(cluster.servers()),
      trace_(cluster.trace()),
      allows_disk_loss_(std::move(allows_disk_loss)) {}

void Nemesis::begin() {
  network_.apply_distances();
  every(options_.crash_ms, "crash", &Nemesis::crash);
  every(options_.zone_ms, "zone failure", &Nemesis::fail_zone);
  every(options_.absence_ms, "absence", &Nemesis::crash_for_long);
  every(options_.stop_ms, "stop", &Nemesis::stop);
  every(options_.pause_ms, "pause", &Nemesis::freeze);
  every(options_.slow_ms, "slow", &Nemesis::slow);
  every(options_.cut_ms, "cut", &Nemesis::cut);
  every(options_.clog_ms, "clog", &Nemesis::clog);
  every(options_.late_table_ms, "late table", &Nemesis::delay_table);
  every(options_.disk_slow_ms, "disk slow", &Nemesis::slow_disk);
  every(options_.disk_fail_ms, "disk fail", &Nemesis::fail_disk);
  every(options_.disk_lost_ms, "disk lost", &Nemesis::lose_disk);
  every(options_.disk_full_ms, "disk full", &Nemesis::fill_disk);
  every(options_.disk_stall_ms, "disk stall", &Nemesis::stall_disk);
  every(options_.clock_ms, "clock jump", &Nemesis::jump_clock);
  every(options_.unmount_ms, "unmount", &Nemesis::unmount);
}

void Nemesis::every(std::int64_t mean_ms, const char* name, void (Nemesis::*strike)(Prng&)) {
  if (mean_ms == 0) {
    return;
  }
  kinds_.push_back(
      std::make_unique<Kind>(Kind{milliseconds(mean_ms), chance_of(options_.seed, name),
                                  [this, strike](Prng& prng) { (this->*strike)(prng); }}));
  next(*kinds_.back());
}

void Nemesis::next(Kind& kind) {
  events_.after(draw_exponential(kind.prng, kind.mean), [this, &kind] {
    if (!over_) {
      Prng prng(kind.prng.next());
      paused_ ? void() : kind.strike(prng);
      next(kind);
    }
  });
}

bool Nemesis::strike(NodeId node, Prng& prng) {
  if (over_ || paused_ || kinds_.empty()) {
    return false;
  }
  target_ = node;
  options_.crash_ms > 0 && prng.chance(1, 3) ? crash(prng)
                                             : kinds_[prng.below(kinds_.size())]->strike(prng);
  target_ = {};
  return true;
}

void Nemesis::end() {
  over_ = true;
  heal();
}

void Nemesis::resume() {
  paused_ = false;
  network_.resume();
}

void Nemesis::heal() {
  trace_.event(events_.now(), "calm", 0);
  network_.calm();
  mount();
  for (auto& [id, server] : servers_) {
    server->slow(1);
    server->delay_table({});
    server->slow_disk(1);
    server->freeze(false);
    server->clock().set_offset(0);
    server->heal_disk();
    server->stall_disk(false);
    if (!server->running()) {
      cluster_.start(id);
    }
  }
}

void Nemesis::begin_outage() {
  auto prng = chance_of(options_.seed, "outage");
  // The link comes last, so that its other end stays in the core.
  for (const auto& [fault, nodes] :
       {std::pair(PermanentFault::kDead, options_.dead_nodes),
        std::pair(PermanentFault::kFrozen, options_.frozen_nodes),
        std::pair(PermanentFault::kStalledDisk, options_.stalled_disks),
        std::pair(PermanentFault::kFullDisk, options_.full_disks),
        std::pair(PermanentFault::kBrokenLink, options_.broken_link)}) {
    for (std::int64_t i = 0; i < nodes; ++i) {
      strike_permanently(fault, prng);
    }
  }
}

void Nemesis::strike_permanently(PermanentFault fault, Prng& prng) {
  auto core = cluster_.nodes_in_service();
  std::erase_if(core, [this](NodeId node) { return !outage_.is_in_core(node); });
  const auto preferred = victim(prng).id();
  const auto node = has_node(core, preferred) ? preferred : core[prng.below(core.size())];
  std::erase(core, node);
  const auto votes = [this](NodeId id) { return cluster_.votes(id, kMetaPartition); };
  if (2 * std::ranges::count_if(core, votes) <=
      std::ranges::count_if(cluster_.nodes_in_service(), votes)) {
    return;
  }
  count(fault_name(fault), node);
  outage_.faults.emplace(node, fault);
  auto& server = *servers_.at(node);
  switch (fault) {
    case PermanentFault::kDead:
      return server.running()
                 ? take_down(server, prng.chance(bound_of(options_.power_percent), 100))
                 : void();
    case PermanentFault::kFrozen:
      return server.freeze(true);
    case PermanentFault::kStalledDisk:
      return server.stall_disk(true);
    case PermanentFault::kFullDisk:
      return server.fill_disk(0);
    case PermanentFault::kBrokenLink:
      outage_.link_end = core[prng.below(core.size())];
      network_.cut(node, outage_.link_end);
      return network_.cut(outage_.link_end, node);
  }
}

void Nemesis::exited(NodeId node, bool disk_damaged) {
  auto& server = *servers_.at(node);
  if (disk_damaged) {
    ++counts_["disk damage found"];
    server.wipe();
  } else if (server.store().damage_read()) {
    ++counts_["disk damage read"];
  }
  auto& prng =
      restarts_.try_emplace(node, chance_of(options_.seed, "restart", node.value())).first->second;
  restart_later(node, lasts(prng));
}

Duration Nemesis::lasts(Prng& prng) const {
  return draw_exponential(prng, milliseconds(options_.fault_for_ms));
}

Server& Nemesis::any(Prng& prng) {
  if (target_) {
    return *servers_.at(std::exchange(target_, {}));
  }
  return *servers_.at(NodeId(1 + static_cast<std::uint32_t>(prng.below(servers_.size()))));
}

// Often a leader: that is where the harm is done.
Server& Nemesis::victim(Prng& prng) {
  if (target_) {
    return any(prng);
  }
  const auto partition = cluster_.partitions()[prng.below(cluster_.main_partitions().size() + 1)];
  const bool leads = prng.chance(1, 2);
  auto& otherwise = any(prng);
  for (auto& [id, server] : servers_) {
    const auto* group = server->running() ? server->node().group(partition) : nullptr;
    if (leads && group != nullptr && group->role() == raft::Role::kLeader) {
      return *server;
    }
  }
  return otherwise;
}

void Nemesis::count(const char* name, NodeId node) {
  ++counts_[name];
  trace_.event(events_.now(), name, node.value());
}

// end() undoes all earlier faults. Undoing one again could end a later fault of the same node.
void Nemesis::undo_later(Duration after, EventQueue::Run undo) {
  events_.after(after, [this, began_after_end = over_, undo = std::move(undo)] {
    if (over_ ? began_after_end : outage_.faults.empty()) {
      undo();
    }
  });
}

void Nemesis::restart_later(NodeId node, Duration after) {
  undo_later(over_ || paused_ ? Duration(1ms) : after, [this, node] {
    if (!servers_.at(node)->running()) {
      cluster_.start(node);
    }
  });
}

void Nemesis::take_down(Server& server, bool power) {
  server.crash(power);
  network_.crashed(server.id(), power);
}

void Nemesis::crash(Prng& prng) {
  auto& server = victim(prng);
  const bool power = prng.chance(static_cast<std::uint64_t>(options_.power_percent), 100);
  if (server.running()) {
    count(power ? "power cut" : "kill", server.id());
    take_down(server, power);
    restart_later(server.id(), lasts(prng));
  }
}

// The node returns before, during or after the moves that replace it.
void Nemesis::crash_for_long(Prng& prng) {
  if (auto& server = victim(prng); server.running()) {
    count("absence", server.id());
    take_down(server, prng.chance(bound_of(options_.power_percent), 100));
    restart_later(server.id(), milliseconds(options_.heal_ms) + draw_exponential(prng, 2s));
  }
}

void Nemesis::fail_zone(Prng& prng) {
  const auto node = victim(prng).id();
  const auto duration = lasts(prng);
  count("zone failure", node);
  for (auto& [id, server] : servers_) {
    if (server->running() && zone_of(options_, id) == zone_of(options_, node)) {
      take_down(*server, true);
      restart_later(id, duration);
    }
  }
}

void Nemesis::stop(Prng& prng) {
  auto& server = victim(prng);
  if (server.running() && !server.frozen()) {
    count("stop", server.id());
    server.stop();
  }
}

void Nemesis::freeze(Prng& prng) {
  auto& server = victim(prng);
  if (server.running() && !server.frozen()) {
    count("pause", server.id());
    server.freeze(true);
    undo_later(lasts(prng), [&server] { server.freeze(false); });
  }
}

void Nemesis::slow(Prng& prng) {
  auto& server = victim(prng);
  count("slow", server.id());
  server.slow(1 << (1 + prng.below(9)));
  undo_later(lasts(prng), [&server] { server.slow(1); });
}

// One direction, both, a node from all others, or a part of the cluster from the rest.
void Nemesis::cut(Prng& prng) {
  std::vector<std::pair<NodeId, NodeId>> links;
  const auto both = [&links](NodeId a, NodeId b) {
    links.emplace_back(a, b);
    links.emplace_back(b, a);
  };
  const auto a = victim(prng).id();
  const auto b = any(prng).id();
  const auto kind = prng.below(4);
  std::set<NodeId> side;
  for (const auto& [id, unused] : servers_) {
    if (kind == 2 ? id == a : prng.chance(1, 2)) {
      side.insert(id);
    }
  }
  if (kind == 0 && a != b) {
    links.emplace_back(a, b);
  } else if (kind == 1 && a != b) {
    both(a, b);
  } else if (kind >= 2) {
    for (const auto& [from, unused] : servers_) {
      for (const auto& [to, unused2] : servers_) {
        if (from < to && side.contains(from) != side.contains(to)) {
          both(from, to);
        }
      }
    }
  }
  if (links.empty()) {
    return;
  }
  count(kind == 0 ? "cut one way" : kind == 1 ? "cut" : "partition", a);
  for (const auto& [from, to] : links) {
    network_.cut(from, to);
  }
  undo_later(lasts(prng), [this, links = std::move(links)] {
    for (const auto& [from, to] : links) {
      network_.heal(from, to);
    }
  });
}

void Nemesis::clog(Prng& prng) {
  const auto a = any(prng).id();
  const auto b = any(prng).id();
  if (a == b) {
    return;
  }
  count("clog", a);
  network_.clog(a, b, draw_exponential(prng, milliseconds(50)));
  undo_later(lasts(prng), [this, a, b] { network_.clog(a, b, {}); });
}

void Nemesis::delay_table(Prng& prng) {
  auto& server = any(prng);
  count("late table", server.id());
  const auto delay = lasts(prng);
  server.delay_table(delay);
  events_.after(3 * delay, [&server] { server.delay_table({}); });
}

void Nemesis::slow_disk(Prng& prng) {
  auto& server = victim(prng);
  count("disk slow", server.id());
  server.slow_disk(1 << (1 + prng.below(8)));
  undo_later(lasts(prng), [&server] { server.slow_disk(1); });
}

void Nemesis::fail_disk(Prng& prng) {
  auto& server = any(prng);
  if (server.running()) {
    count("disk fail", server.id());
    server.fail_next_write();
  }
}

void Nemesis::fill_disk(Prng& prng) {
  auto& server = victim(prng);
  count("disk full", server.id());
  server.fill_disk(prng.below(kMostRoom));
  undo_later(lasts(prng), [&server] { server.fill_disk({}); });
}

// Half of the stalls last long enough to raise the alarm.
void Nemesis::stall_disk(Prng& prng) {
  auto& server = victim(prng);
  count("disk stall", server.id());
  server.stall_disk(true);
  const Duration least = prng.chance(1, 2) ? 6s : 0s;
  undo_later(least + lasts(prng), [&server] { server.stall_disk(false); });
}

// It lost no disk, or votes again in every group.
bool Nemesis::is_whole(const Server& server) const {
  if (!server.in_service()) {
    return true;
  }
  if (!server.wiped() || server.damaged()) {
    return !server.damaged();
  }
  for (const auto partition : cluster_.partitions()) {
    const node::Node* leader = nullptr;
    for (const auto& [id, other] : servers_) {
      const auto* group = other->running() ? other->node().group(partition) : nullptr;
      const bool leads = group != nullptr && group->role() == raft::Role::kLeader;
      if (leads && (leader == nullptr || group->term() > leader->group(partition)->term())) {
        leader = &other->node();
      }
    }
    if (leader == nullptr) {
      return false;
    }
    const auto& group = *leader->group(partition);
    const auto& voters = group.config().voters;
    const bool votes = std::find(voters.begin(), voters.end(), server.id()) != voters.end();
    if (group.config_index() > group.commit() ||
        (votes ? group.config().disk(server.id()) != server.incarnation()
               : cluster_.votes(server.id(), partition))) {
      return false;
    }
  }
  return true;
}

bool Nemesis::all_whole() const {
  return !protects_disks_ && std::ranges::all_of(servers_, [this](const auto& entry) {
    return is_whole(*entry.second);
  });
}

bool Nemesis::all_know_one_another() const {
  return std::all_of(servers_.begin(), servers_.end(), [](const auto& entry) {
    const auto& server = *entry.second;
    return !server.in_service() ||
           (server.running() &&
            server.node().machine(kMetaPartition)->get(kFormationRowKey).has_value());
  });
}

bool Nemesis::is_formed() {
  formed_ = formed_ || all_know_one_another();
  return formed_;
}

// While the cluster forms, a disk that is lost looks like a new one.
bool Nemesis::may_lose_disk(const Server& server) {
  std::size_t lost = 1;  // one that lost its disk before may lose it again
  for (const auto& [id, other] : servers_) {
    lost += id != server.id() && !is_whole(*other) ? 1 : 0;
  }
  const auto voters = std::min<std::size_t>(founders_of(options_), kMaxVoters);
  const bool affordable = options_.member_ms > 0 || options_.lose_majority_ms > 0
                              ? lost == 1 && allows_disk_loss_()
                              : lost <= (voters - 1) / 2;
  return is_formed() && !protects_disks_ && affordable && !server.damaged();
}

void Nemesis::lose_disk(Prng& prng) {
  if (prng.chance(1, 2)) {
    damage_disk(prng);
  } else {
    auto& server = any(prng);
    if (server.running() && may_lose_disk(server)) {
      count("disk emptied", server.id());
      take_down(server, true);
      server.wipe();
      restart_later(server.id(), lasts(prng));
    }
  }
}

// What is damaged is found by the next start, or by a read before: then the server goes down.
void Nemesis::damage_disk(Prng& prng) {
  auto& server = victim(prng);
  if (!server.running() || !may_lose_disk(server)) {
    return;
  }
  constexpr std::array kParts = {Damage::kLog, Damage::kRecord, Damage::kRows};
  const bool runs_on = prng.chance(1, 2);
  count(runs_on ? "disk damaged running" : "disk damaged", server.id());
  const auto part = kParts[prng.below(kParts.size())];
  server.damage(part, prng.below(kMostWrites));
  if (!runs_on) {
    take_down(server, true);
    restart_later(server.id(), lasts(prng));
  }
}

// The machines of a majority lose power and come up with empty disks. What is left has the data, so
// they must not begin anew; later their own disks are found again.
void Nemesis::unmount(Prng& prng) {
  const auto voters = std::min(servers_.size(), kMaxVoters);
  if (voters < 2 || options_.spares > 0 || options_.member_ms > 0 || !all_know_one_another() ||
      !unmounted_.empty()) {
    return;
  }
  const auto first = prng.below(voters);
  for (std::size_t i = 0; i <= voters / 2; ++i) {
    const NodeId id(1 + static_cast<std::uint32_t>((first + i) % voters));
    count("unmount", id);
    take_down(*servers_.at(id), true);
    servers_.at(id)->unmount();
    unmounted_.push_back(id);
    restart_later(id, draw_exponential(prng, 50ms));
  }
  undo_later(lasts(prng), [this] { mount(); });
}

void Nemesis::mount() {
  for (const auto id : std::exchange(unmounted_, {})) {
    auto& server = *servers_.at(id);
    if (server.running()) {
      take_down(server, true);
    }
    server.mount();
    restart_later(id, 1ms);
  }
}

void Nemesis::jump_clock(Prng& prng) {
  auto& server = victim(prng);
  count("clock jump", server.id());
  // By seconds, minutes or hours, either way.
  constexpr std::array<std::int64_t, 3> kMostMs = {2'000, 600'000, 21'600'000};
  const auto most = kMostMs[prng.below(kMostMs.size())];
  server.clock().jump(static_cast<std::int64_t>(prng.below(2 * most + 1)) - most);
}

}  // namespace kvorum::sim
