// Observes this node's data commands for the advisor (docs/developing/advisor.md).
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "model/command.h"
#include "model/dot.h"
#include "model/entry.h"
#include "node/advisor/observations.h"
#include "node/advisor/recent_writes.h"
#include "node/advisor/sample_rate.h"
#include "node/cluster/module.h"
#include "node/leaderless/module.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"
#include "node/session/request.h"
#include "node/session/session.h"

namespace kvorum::node {

class Sampler {
 public:
  struct Deps {
    Runtime& runtime;
    const Partitions& partitions;
    ClusterModule& cluster;
    LeaderlessModule& leaderless;
  };

  explicit Sampler(const Deps& deps);

  // Precedes the queuing of each data request.
  void on_command(const Session& session, const Command& command, Request& request) {
    if (command.op != Op::kGet && (command.op != Op::kSet || command.flags != 0)) {
      note_uses(session, command);
    }
    if (is_write(command.op) && deps_.runtime.now().mono < reads_expire_at(session)) [[unlikely]] {
      check_rewrites(session, command);
    }
    if (rate_.is_due()) [[unlikely]] {
      sample(session, command, request);
    }
  }

  // About once a second.
  void tick();
  const Observations& observations();
  void reset();

 private:
  class Comparison;
  // What a read of a key returns, as far as it takes to tell two results apart.
  struct KeyState {
    Version version;  // in an ordered keyspace
    Dot newest;       // in a leaderless one
    std::size_t siblings = 0;
    std::uint64_t print = 0;  // with conflict=merge, where no single write stands for the value
    friend bool operator==(const KeyState&, const KeyState&) = default;
  };
  struct Read {
    PartitionId keyspace;  // as in Observations
    PartitionId partition;
    std::uint64_t weight = 1;
    Level level;
    bool is_leaderless = false;
    bool merges = false;
    bool is_local = false;
    bool is_explicit = false;
  };

  // A sampled read, and what it found.
  struct RecentRead {
    ConnId conn;
    Read read;
    std::size_t key_hash = 0;
    KeyState state;
    Instant expires_at;
  };

  // When the connection's last entry in recent_reads_ expires, or later: connections share slots.
  Instant& reads_expire_at(const Session& session) {
    return reads_expire_at_[session.id.value() % reads_expire_at_.size()];
  }
  // The slot may hold the read of another connection or key.
  RecentRead& recent_read(const Session& session, std::size_t key_hash) {
    return recent_reads_[(key_hash + session.id.value()) % recent_reads_.size()];
  }
  void remember_read(const Session& session, const Read& read, ByteView key, const KeyState& state);
  void check_rewrites(const Session& session, const Command& command);
  void count_found(const Read& read, ByteView key, const KeyState& state, PrefixCounts& row) const;
  void note_uses(const Session& session, const Command& command);
  void note_uses_in(PartitionId keyspace, const Command& command);
  void sample(const Session& session, const Command& command, Request& request);
  PrefixCounts& count_read(const Read& read, ByteView key);
  // Nothing if this node could not answer the read by itself right now.
  std::optional<KeyState> local_state(const Read& read, ByteView key) const;
  // The age of the latest write in this node's record of a leaderless key.
  Duration age_of_last_write(PartitionId partition, ByteView key) const;
  void collect_conflicts();

  Deps deps_;
  SampleRate rate_;
  Instant adapted_;
  Instant reset_at_;
  std::uint64_t requests_at_reset_ = 0;
  std::uint64_t conflicts_seen_ = 0;  // dynamo::Stats::conflicts at the last collection
  Observations observations_;
  RecentWrites recent_writes_;
  std::array<RecentRead, 1024> recent_reads_;  // several times the samples of one second
  std::array<Instant, 256> reads_expire_at_;
};

}  // namespace kvorum::node
