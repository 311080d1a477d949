// Clients that send a new script once, and then call it by its SHA-1 in random partitions of the
// keyspace with scope=partition. No call may get -NOSCRIPT, whatever happened to the earlier ones.
#pragma once

#include <cstdint>
#include <string>

#include "sim/engine/load.h"

namespace kvorum::sim {

class ScriptTextLoad final : public Load {
 public:
  explicit ScriptTextLoad(World& world) : Load(world, "script texts") {}

  void start() override;
  void on_faults_end() override { stop(); }
  void report(Outcome& outcome) override;

 private:
  struct Client {
    NodeId node;
    std::uint64_t conn = 0;
    std::int64_t script = 0;  // the number that it returns
    int calls_left = 0;
    bool has_lost_call = false;
  };

  bool is_finished() const;
  void step(Client& client);
  void pause(Client& client);
  void send_text(Client& client);
  void call(Client& client);
  std::string any_key();

  ClientLoop<Client> clients_{caller_, [this](const Client&) { return is_finished(); },
                              [this](Client& client) { step(client); }};
  std::int64_t scripts_ = 0;
  std::uint64_t calls_ = 0;  // that ran
  std::uint64_t calls_after_loss_ = 0;
};

}  // namespace kvorum::sim
