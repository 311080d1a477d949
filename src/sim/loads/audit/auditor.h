// Polls KV.AUDIT at every node, as `kvorum audit` does. lab/seeds/seed_audit.h checks the records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {

class Auditor final : public Load {
 public:
  explicit Auditor(World& world) : Load(world, "", world.new_caller(kFirstAuditConn)) {}

  void start() override;
  std::string unfinished() const override;
  void report(Outcome& outcome) override;

 private:
  struct Client {
    NodeId node;
    std::uint64_t conn = 0;
    std::size_t recording = 0;
  };

  void step(Client& client) { client.conn == 0 ? connect(client) : poll(client); }
  void connect(Client& client);
  void poll(Client& client);
  void reconnect(Client& client, const wire::Reply& error);
  Duration elapsed() const { return cluster_.now().time_since_epoch(); }

  ClientLoop<Client> clients_{
      caller_, [this](const Client& client) { return stopping_ && client.conn == 0; },
      [this](Client& client) { step(client); }};
  std::vector<AuditRecording> recordings_;
};

}  // namespace kvorum::sim
