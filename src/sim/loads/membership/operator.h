// Changes the membership during a run, through KV.MEMBERS as an administrator would: adds spare
// machines, removes members, and replaces those that it has destroyed. It repeats each command
// until it succeeds or zones forbid it. Like the nemesis, it never costs the cluster a majority of
// its disks. With `placed`, it also changes the number of replicas of `main`, and the rate of their
// moves. With `forwarding`, it does so for every ordered keyspace.
//
// It interrupts some removals: it cancels them, or destroys and replaces another member, or both.
// It repeats some of those that it has cancelled.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

class Operator final : public Load {
 public:
  explicit Operator(World& world) : Load(world, "operator", world.new_caller(kFirstOperatorConn)) {}

  void prepare() override;  // places the keyspaces
  void start() override;
  void on_faults_end() override { stop(); }
  std::string unfinished() const override {
    return steps_.empty() ? "" : "a membership change is still refused";
  }

  // Around a recovery. Removals that have begun are abandoned, and additions continue afterwards.
  void pause();
  void resume();
  void remove_destroyed(const std::vector<NodeId>& nodes);  // while it is paused
  bool removes(NodeId node) const;
  bool allows_disk_loss() const override;

 private:
  struct Step {
    enum class Kind : std::uint8_t {
      kAdd,
      kRemove,
      kForce,
      kIgnoreZones,
      kCancel,
      kReplicas,
      kMoveRate
    };
    Kind kind = Kind::kAdd;
    NodeId node;
    std::uint64_t value = 0;
    std::string keyspace = {};
    bool may_repeat = false;  // an earlier attempt may still take effect

    bool removes() const {
      return kind == Kind::kRemove || kind == Kind::kForce || kind == Kind::kIgnoreZones;
    }
    Caller::Args command() const;
  };

  void plan();
  bool has_spare() const;
  void interrupt_later(NodeId leaving);
  void interrupt(NodeId leaving);
  void check_cancelled(NodeId node);
  const Keyspace& choose_keyspace();
  void plan_replicas(const Keyspace& keyspace, std::size_t nodes);
  bool has_three_voters() const;
  void send();
  void retry();
  void on_reply(const wire::Reply& reply);

  NodeId next_spare_{founders_of(options_) + 1};
  std::deque<Step> steps_;
  std::uint64_t conn_ = 0;
  std::uint64_t pauses_ = 0;
  bool paused_ = false;
};

}  // namespace kvorum::sim
