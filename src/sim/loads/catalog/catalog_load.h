// One client loads and removes scripts and libraries, and others call them through any node and in
// any ordered keyspace, including new ones. Each script and library must behave as a regular
// register (sim/invariants/regular.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/engine/caller.h"
#include "sim/engine/load.h"
#include "sim/invariants/loss.h"

namespace kvorum::sim {

class CatalogLoad final : public Load {
 public:
  CatalogLoad(Caller& caller, const Loss& loss);

  void start() override;
  // A later change can repair a catalog that a recovery has broken, and so hide the fault.
  void pause_changes(bool paused) { paused_ = paused; }
  // Calls everything in a cluster that was restored from a backup. `read` has the backup's node and
  // times.
  void read_restored(Caller& restored, const HistoryRecord& read);
  void check() override;

  std::uint64_t changes() const { return changes_; }
  std::uint64_t hits() const { return hits_; }  // calls that found their code

 private:
  void change();
  void on_changed(HistoryRecord record, const wire::Reply& reply, std::size_t first,
                  std::size_t end);
  void keep_calling();
  void call(std::size_t item, const std::function<void()>& then);
  void on_called(std::size_t item, HistoryRecord record, const wire::Reply& reply);
  Target any_target();

  Caller& caller_;
  const Loss& loss_;
  Prng random_;
  std::vector<HistoryRecord> history_;
  std::uint64_t next_version_ = 1;
  std::uint64_t changes_ = 0;
  std::uint64_t hits_ = 0;
  bool paused_ = false;
};

}  // namespace kvorum::sim
