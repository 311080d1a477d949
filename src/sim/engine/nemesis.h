// What goes wrong in a run, and when: each kind of fault comes at its own rate and lasts for a
// while. Bounded so that the cluster can recover: disks are lost for good on a minority of the
// voters only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/prng.h"
#include "sim/engine/cluster.h"
#include "sim/engine/events.h"
#include "sim/engine/network.h"
#include "sim/engine/options.h"
#include "sim/engine/outage.h"
#include "sim/engine/server.h"

namespace kvorum::sim {

class Nemesis {
 public:
  using Servers = std::map<NodeId, std::unique_ptr<Server>>;

  // `allows_disk_loss`: whether a run with membership changes can afford one now.
  Nemesis(Cluster& cluster, std::function<bool()> allows_disk_loss);

  void begin();
  // Ends every fault and starts every server; no more will come.
  void end();
  // No fault begins between pause() and resume(); heal() ends those that are under way.
  void pause() { paused_ = true; }
  void heal();
  void resume();
  // While it is paused: begins the permanent faults, which last until end(). It omits those that
  // would leave the core without a majority of group 0.
  void begin_outage();
  const Outage& outage() const { return outage_; }
  // Begins one of the run's kinds of faults at that node. False: it has none, or none may begin.
  bool strike(NodeId node, Prng& prng);
  // While it is set, no disk is lost and all_whole() is false.
  void protect_disks(bool on) { protects_disks_ = on; }
  // A server went down by itself. It is started again after a while, on an empty disk if its own
  // is damaged.
  void exited(NodeId node, bool disk_damaged);

  bool is_formed();
  bool is_whole(const Server& server) const;
  bool all_whole() const;
  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

 private:
  // One kind of fault. It has a generator of its own, and so has each of its strikes: how much one
  // of them draws changes nothing for those that follow.
  struct Kind {
    Duration mean;
    Prng prng;
    std::function<void(Prng&)> strike;
  };

  void every(std::int64_t mean_ms, const char* name, void (Nemesis::*strike)(Prng&));
  void next(Kind& kind);
  Duration lasts(Prng& prng) const;
  Server& any(Prng& prng);
  Server& victim(Prng& prng);
  bool all_know_one_another() const;
  bool may_lose_disk(const Server& server);
  void count(const char* name, NodeId node);
  // Skips `undo` during an outage, where it could end a permanent fault.
  void undo_later(Duration after, EventQueue::Run undo);
  void strike_permanently(PermanentFault fault, Prng& prng);
  void restart_later(NodeId node, Duration after);
  void take_down(Server& server, bool power);
  void crash(Prng& prng);
  void fail_zone(Prng& prng);
  void crash_for_long(Prng& prng);
  void stop(Prng& prng);
  void freeze(Prng& prng);
  void slow(Prng& prng);
  void cut(Prng& prng);
  void clog(Prng& prng);
  void delay_table(Prng& prng);
  void slow_disk(Prng& prng);
  void fail_disk(Prng& prng);
  void fill_disk(Prng& prng);
  void stall_disk(Prng& prng);
  void lose_disk(Prng& prng);
  void damage_disk(Prng& prng);
  void jump_clock(Prng& prng);
  void unmount(Prng& prng);
  void mount();

  Cluster& cluster_;
  const Options& options_;
  EventQueue& events_;
  Network& network_;
  Servers& servers_;
  Trace& trace_;
  std::function<bool()> allows_disk_loss_;
  std::vector<std::unique_ptr<Kind>> kinds_;
  std::map<NodeId, Prng> restarts_;  // of servers that went down by themselves
  std::vector<NodeId> unmounted_;
  Outage outage_;
  NodeId target_;  // of strike(): the next server that is chosen
  bool formed_ = false;
  bool protects_disks_ = false;
  bool paused_ = false;
  bool over_ = false;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace kvorum::sim
