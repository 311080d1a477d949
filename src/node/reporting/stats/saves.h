// SAVE, BGSAVE, BGREWRITEAOF and LASTSAVE. A save is a checkpoint of each ordered partition of this
// node that contains all that the node had applied when the save was requested.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "health/info.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Saves {
 public:
  Saves(Runtime& runtime, Sessions& sessions, const Partitions& partitions)
      : runtime_(runtime), sessions_(sessions), partitions_(partitions) {}

  void bind(Handlers& handlers);
  // In seconds since 1970. As in Redis, it is the node's start until a save has completed.
  std::int64_t last_save() const { return last_save_.value() / 1000; }
  // The fields of INFO persistence.
  status::Fields fields() const;

 private:
  class SaveRequest;

  // Starts a save, or extends the one in progress.
  void begin();
  void poll();
  std::uint64_t total_changes() const;

  Runtime& runtime_;
  Sessions& sessions_;
  const Partitions& partitions_;
  std::map<PartitionId, Index> targets_;  // what the save in progress still lacks
  std::set<ConnId> waiting_;              // in SAVE
  bool is_rewrite_ = false;               // BGREWRITEAOF has asked for it
  std::uint64_t completed_ = 0;
  std::uint64_t changes_at_begin_ = 0;  // of the latest save
  std::uint64_t saved_changes_ = 0;
  WallMs last_save_ = runtime_.now().wall;
  Timer timer_{runtime_.timers(), [this] { poll(); }};
};

}  // namespace kvorum::node
