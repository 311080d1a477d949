// Clients of the Cluster port that scan, count and flush with outdated slot maps. Each stays with
// one node, be it a master or a replica, and seldom reloads its map unless it gets an error.
//
// A count that succeeds covers the slots that the map gave to the node's shard, and any other
// command all slots. Keys are written only once, so one that exists after a command and was
// acknowledged before it existed throughout.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {

class ScanLoad final : public Load {
 public:
  explicit ScanLoad(World& world)
      : Load(world, "", world.new_caller(kFirstScanConn, node::Door::kCluster)) {}

  void start() override;
  bool idle() const override;
  std::string unfinished() const override;
  void check() override;
  void drill() override;

  // Continues after stop(). The clients now flush even if other loads have keys in `main`.
  void resume();
  // Runs the simulation until a further command of each client has succeeded.
  void await_progress();

 private:
  struct Client {
    NodeId node;
    Prng random;
    std::uint64_t conn = 0;
    std::string error = {};  // of the last command

    // By its slot map.
    NodeId master = {};
    std::vector<std::string> tags = {};

    // The current command.
    std::string command = {};
    bool is_outdated = false;
    std::set<std::string> uncovered = {};  // acknowledged before it, and not in its replies
    std::size_t open_calls = 0;
  };

  NodeId leader_of(const std::string& key) const;
  void step(Client& client);
  void connect(Client& client);
  void on_map(Client& client, const wire::Reply& reply);
  void write_keys(Client& client);
  void send_command(Client& client);
  void send(Client& client, const Caller::Args& args);
  void on_reply(Client& client, const wire::Reply& reply);
  void require_at_most(const Client& client, std::int64_t existing);
  void end_command(Client& client, const std::string& error);
  std::string compare_replicas();
  std::string compare_tagged_scans();

  std::vector<std::string> tags_;  // a hash tag for each partition
  ClientLoop<Client> clients_{caller_, [this](const Client&) { return stopping_; },
                              [this](Client& client) { step(client); }};
  std::set<const Client*> served_;
  bool flushes_ = false;
  std::uint64_t next_key_ = 0;
};

}  // namespace kvorum::sim
