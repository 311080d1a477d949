// Changes the membership during a run, through KV.MEMBERS as an administrator would: adds spare
// machines, removes members, and replaces those that it has destroyed. It repeats each command
// until it succeeds. Like the nemesis, it never costs the cluster a majority of its disks.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "sim/cluster.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

class Operator {
 public:
  using Test = std::function<bool()>;

  // `all_whole`: no member is without its disk or its vote.
  Operator(Cluster& cluster, Test all_whole);

  void begin();
  // Commands that have begun are still completed.
  void end() { over_ = true; }
  // Around a recovery. Removals that have begun are abandoned, and additions continue afterwards.
  void pause();
  void resume();
  void remove_destroyed(const std::vector<NodeId>& nodes);  // while it is paused
  bool removes(NodeId node) const;
  bool idle() const { return steps_.empty(); }
  bool allows_disk_loss() const;

  static bool owns(std::uint64_t conn) { return conn >= kFirstConn; }
  void reply(std::uint64_t conn, ByteView bytes);
  void hung_up(std::uint64_t conn);

  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

 private:
  static constexpr std::uint64_t kFirstConn = std::uint64_t{1} << 60;

  struct Step {
    enum class Kind : std::uint8_t { kAdd, kRemove, kForce };
    Kind kind = Kind::kAdd;
    NodeId node;
  };

  void wait();
  void plan();
  bool has_three_voters() const;
  void send();
  void retry();

  Cluster& cluster_;
  Test all_whole_;
  Prng prng_;
  NodeId next_spare_;
  std::deque<Step> steps_;
  std::uint64_t next_conn_ = kFirstConn;
  std::uint64_t conn_ = 0;
  std::optional<wire::ReplyParser> parser_;
  std::uint64_t pauses_ = 0;
  bool paused_ = false;
  bool over_ = false;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace kvorum::sim
