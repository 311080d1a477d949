// Observes this node's data commands for the advisor (docs/developing/advisor.md).
#pragma once

#include <cstdint>

#include "model/command.h"
#include "model/commands/table.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/admission_observer.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/features/advisor/followed_reads.h"
#include "node/features/advisor/local_keys.h"
#include "node/features/advisor/observations.h"
#include "node/features/advisor/recent_writes.h"
#include "node/features/advisor/sample_rate.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Sampler final : public AdmissionObserver {
 public:
  struct Deps {
    Runtime& runtime;
    const Partitions& partitions;
    ClusterModule& cluster;
    LeaderlessModule& leaderless;
  };

  explicit Sampler(const Deps& deps);

  void on_admitted(const Session& session, const Command& command, Request& request) override {
    if (command.op != Op::kGet && (command.op != Op::kSet || command.flags != 0)) {
      note_uses(session, command);
    }
    observe(clients_, session, command, request);
  }
  // The same for a request that was forwarded to this node. Its origin counts it, but only this
  // node can compare it with a replica.
  void on_hosted_command(const Session& lane, const Command& command, Request& request,
                         bool touches) {
    if (touches || cmd::spec_of(command).has(cmd::kNoTouch)) {
      observe(hosted_, lane, command, request);
    }
  }

  // About once a second.
  void tick();
  const Observations& observations();
  void reset();

 private:
  class Comparison;

  // Writes have their own rate, so that many reads do not hide a few writes.
  struct Rates {
    explicit Rates(std::uint64_t seed) : reads(seed), writes(~seed) {}
    std::uint64_t requests() const { return reads.requests() + writes.requests(); }

    SampleRate reads;
    SampleRate writes;
  };
  struct Read {
    LocalKeys::Place place;
    std::uint64_t weight = 1;
    Level level;
    bool is_local = false;
    bool is_explicit = false;
    bool returns_value = true;
  };
  // One random key, which stands for all keys of a sampled command. It is one that gets a value, if
  // any does.
  struct Sample {
    ByteView key;
    std::uint64_t stores = 0;  // the writes of values that it stands for
    std::uint64_t keys = 0;
    std::uint64_t weight = 1;
    const Keyspace* keyspace = nullptr;  // null if the advisor ignores the command
  };

  void observe(Rates& rates, const Session& session, const Command& command, Request& request) {
    if (!is_write(command.op)) {
      if (rates.reads.is_due()) [[unlikely]] {
        sample_read(rates.reads, session, command, request);
      }
    } else if (rates.writes.is_due()) [[unlikely]] {
      sample_write(rates.writes, session, command, request);
    } else if (followed_.has_just_read(session.id, deps_.runtime.now().mono)) [[unlikely]] {
      match_with_reads(session, command);
    }
  }
  void note_uses(const Session& session, const Command& command);
  void note_uses_in(PartitionId keyspace, const Command& command);
  Sample take_sample(SampleRate& rate, const Session& session, const Command& command);
  void sample_write(SampleRate& rate, const Session& session, const Command& command,
                    const Request& request);
  void match_with_reads(const Session& session, const Command& command);
  void sample_read(SampleRate& rate, const Session& session, const Command& command,
                   Request& request);
  PrefixCounts& count_read(const Session& session, const Read& read, ByteView key);
  // Returns false if there is no room.
  bool follow(const Session& session, const Read& read, ByteView key,
              const LocalKeys::State& returned, const LocalKeys::State& local);
  void count_found(const Read& read, ByteView key, const LocalKeys::State& state,
                   PrefixCounts& row) const;
  void collect_conflicts();

  Deps deps_;
  Rates clients_;
  Rates hosted_;
  Instant adapted_;
  Instant reset_at_;
  std::uint64_t requests_at_reset_ = 0;
  std::uint64_t conflicts_seen_ = 0;  // dynamo::Stats::conflicts at the last collection
  Observations observations_;
  RecentWrites recent_writes_;
  LocalKeys keys_;
  FollowedReads followed_;
};

}  // namespace kvorum::node
