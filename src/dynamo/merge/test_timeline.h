// Test support: one key on three replicas with real records, driven by a history of steps.
//
// Step n runs at time n, and each replica has its own clock. The replicas are partitioned unless a
// step says otherwise:
//
//   a COMMAND [TTL]  a write at replica a, b or c
//   a > b            sends a's last delta if that is enough, or else its record
//   a crash          a continues as a new incarnation
//   sync             all replicas exchange their records
//   gc               the same, and then a collects garbage
//   tick             like gc, but a's write only takes a dot and a timestamp
//   -                nothing
//
// The commands are set, setex, setnx, keepttl, del, incr, expire, persist, pfadd, sadd, and those
// of two rate limiters: hit (SET 0 NX EX, then INCR) and count (INCR, then EXPIRE if that created
// the key). The SET of step n writes 100 n.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "dynamo/legacy/test_records.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo::test {

using Steps = std::vector<std::string>;

class Timeline {
 public:
  static constexpr int kForever = 1'000'000;

  struct Options {
    const StoredHistory* stored = nullptr;  // that the steps continue
    // A step takes 1,000 ms. By default the skew is too small to reorder steps and deadlines.
    std::array<std::int64_t, 3> skew_ms = {100, -100, 0};
  };
  // What a reader sees. A set has its size as its value.
  struct Shown {
    std::int64_t value = 0;
    int end = kForever;  // the first step at which the key is gone

    friend bool operator==(const Shown&, const Shown&) = default;
  };
  // A write that changed the key on its replica.
  struct Effect {
    int step = 0;
    std::string command;          // set, keepttl, del, incr, expire, pfadd or sadd
    std::optional<Shown> shown;   // there, right after it
    std::optional<Shown> wanted;  // what Redis would show after it
  };

  Timeline(const Options& options, const Steps& steps);

  // The merge of all records, this many steps after the last one.
  std::optional<Shown> healed(int later = 0) const;
  int now() const { return step_; }
  const std::vector<Effect>& effects() const { return effects_; }
  const MergeRecord& record(std::size_t at) const { return replicas_[at].record; }
  // Empty unless merges, deltas, drafts or the stored form have disagreed about a record.
  const std::string& failure() const { return failure_; }
  // The same history with the same timestamps, but without garbage collection.
  const Steps& uncollected_steps() const { return uncollected_steps_; }

 private:
  struct Replica {
    Dot last;
    HybridTime stamp;
    std::int64_t skew_ms = 0;
    MergeRecord record;
    Bytes delta;  // of its last write, unless the record has changed since
  };

  void run(const std::string& step);
  void run_command(Replica& replica, const std::string& command, int ttl);
  void take_effect(Replica& replica, const std::string& command, int ttl, std::int64_t value = 0);
  void write(Replica& replica, const Edit& edit);
  Writer next_writer(Replica& replica) const;
  void send(const Replica& from, Replica& to);
  void synchronize();
  void collect();
  MergeRecord merged(const std::array<std::size_t, 3>& order) const;
  WallMs clock_of(const Replica& replica) const;
  void check_stored_form(const Replica& replica);
  void check(bool holds, const char* what);

  Options options_;
  std::array<Replica, 3> replicas_;
  std::vector<ReplicaId> crashed_;
  Context stable_;
  int step_ = 0;
  Steps uncollected_steps_;
  std::vector<Effect> effects_;
  std::string failure_;
};

// "-", "VALUE" or "VALUE until STEP".
std::string to_text(const std::optional<Timeline::Shown>& shown);
// Splits at ", ".
Steps steps_of(const std::string& history);

}  // namespace kvorum::dynamo::test
