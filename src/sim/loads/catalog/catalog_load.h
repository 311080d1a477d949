// One client loads and removes scripts and libraries, and others call them through any node and in
// any ordered keyspace, including new ones. Each script and library must behave as a regular
// register (sim/invariants/regular.h).
#pragma once

#include <cstdint>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {

class CatalogLoad final : public Load {
 public:
  explicit CatalogLoad(World& world) : Load(world, "catalog") {}

  void start() override;
  void on_faults_end() override { stop(); }
  // A later change can repair a catalog that a recovery has broken, and so hide the fault.
  void on_disaster() override { paused_ = true; }
  void on_recovered() override { paused_ = false; }
  void check_last() override;
  void check_restored(Caller& restored, const BackupFile& file) override;

 private:
  struct Client {};

  void change();
  void on_changed(HistoryRecord record, const wire::Reply& reply, std::size_t first,
                  std::size_t end);
  void step(Client& client);
  void call(std::size_t item, const std::function<void()>& then);
  void on_called(std::size_t item, HistoryRecord record, const wire::Reply& reply);
  Target any_target();

  const Loss& loss_ = world_.loss();
  ClientLoop<Client> clients_{caller_, [this](const Client&) { return stopping_; },
                              [this](Client& client) { step(client); }};
  std::vector<HistoryRecord> history_;
  std::uint64_t next_version_ = 1;
  std::uint64_t changes_ = 0;
  bool paused_ = false;
};

}  // namespace kvorum::sim
