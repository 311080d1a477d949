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
  struct Link {
    NodeId node;
    std::uint64_t conn = 0;
    std::size_t recording = 0;
  };

  void connect(NodeId node);
  void poll(const Link& link);
  void reconnect(const Link& link, const wire::Reply& error);
  Duration elapsed() const { return cluster_.now().time_since_epoch(); }

  std::vector<AuditRecording> recordings_;
};

}  // namespace kvorum::sim
