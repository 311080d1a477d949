// Clients that use a leaderless key at `quorum` while it expires. Once a reply has shown the key
// as expired, no request that is sent later may find it alive.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "sim/engine/load.h"

namespace kvorum::sim {

// Enables the load in this share of the seeds.
void draw_expiry(Options& options, std::uint64_t percent);

class ExpiryLoad final : public Load {
 public:
  explicit ExpiryLoad(World& world) : Load(world, "expiring keys") {}

  void start() override;
  bool idle() const override { return !is_running_; }
  void on_faults_end() override { stop(); }
  void on_disaster() override { stop(); }
  void on_iteration(const Server& server) override;

 private:
  // The key in use. Offsets are those of the nodes' cluster time from the simulation's true time.
  struct Key {
    std::string name;
    std::int64_t deadline_ms = 0;
    std::int64_t lowest_offset_ms = 0;  // since it was written
    std::int64_t highest_offset_ms = 0;
    std::optional<Instant> expired_at;  // when the first reply said so
    NodeId expired_on;
    std::int64_t clients = 0;  // that still use it
  };

  std::int64_t true_ms() const { return cluster_.now().time_since_epoch() / 1ms; }
  void pause();
  void write_key();
  void start_clients(std::int64_t deadline_ms);
  void probe(NodeId node, int replies_left);
  void on_expired(NodeId node);
  void on_alive(NodeId node, const std::string& command, Instant sent);
  bool is_skewed() const;
  void delay_links(NodeId node, Duration delay);
  void restart_all();

  std::string conflict_;
  bool is_running_ = false;
  std::int64_t written_ = 0;
  Key key_;
  NodeId distant_;
  std::map<NodeId, std::int64_t> offsets_ms_;
};

}  // namespace kvorum::sim
