// Counters and latencies of this node since its start, or since CONFIG RESETSTAT.
#pragma once

#include <cstdint>

#include "kv/commands/lookups.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/reporting/stats/command_stats.h"
#include "node/reporting/stats/latency.h"
#include "node/reporting/stats/level_stats.h"
#include "node/reporting/stats/slow_log.h"
#include "store/store.h"

namespace kvorum::node {

class Statistics final : public RequestObserver {
 public:
  struct Counters {
    std::uint64_t commands = 0;
    kv::Lookups lookups = {};
    std::uint64_t messages_sent = 0;  // to other nodes
    std::uint64_t peer_bytes = 0;
    std::uint64_t syncs = 0;           // requested; the disk may combine several
    std::uint64_t expired_before = 0;  // the last reset
    std::uint64_t lazily_freed_before = 0;
  };

  Statistics(Runtime& runtime, Sessions& sessions) : runtime_(runtime), sessions_(sessions) {}

  void on_command() { ++counters_.commands; }
  void on_peer_bytes(std::size_t sent) { counters_.peer_bytes += sent; }
  void on_write(const store::Batch& batch) { counters_.syncs += batch.sync ? 1 : 0; }
  void on_sync(Duration duration) { syncs_.add(duration, 1); }
  void on_finished(const Session& session, const Pending& pending) override;
  // The replies and messages of this iteration leave now.
  void end_iteration(const Output& out);

  // Takes the totals that the partitions have counted so far.
  void reset(std::uint64_t expired, std::uint64_t lazily_freed);

  const CommandStats& commands() const { return commands_; }
  CommandStats& commands() { return commands_; }
  const LevelStats& levels() const { return levels_; }
  std::uint64_t commands_per_second() const { return commands_per_second_; }
  const Counters& counters() const { return counters_; }
  const Latency& reads() const { return reads_; }
  const Latency& writes() const { return writes_; }
  const Latency& syncs() const { return syncs_; }
  kv::Lookups& lookups() { return counters_.lookups; }
  SlowLog& slow_log() { return slow_log_; }

 private:
  Runtime& runtime_;
  Sessions& sessions_;
  Counters counters_;
  Latency reads_;
  Latency writes_;
  Latency syncs_;
  SlowLog slow_log_;
  CommandStats commands_;
  LevelStats levels_;
  std::uint64_t error_replies_ = 0;  // when the last request finished
  Instant sampled_at_ = runtime_.started();
  std::uint64_t sampled_commands_ = 0;
  std::uint64_t commands_per_second_ = 0;
};

}  // namespace kvorum::node
