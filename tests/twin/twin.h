// One state machine with its store, driven as a node drives it.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "kv/machine/machine.h"

namespace kvorum::twin {

// A read that a client pipelined right before or after the write with this sequence number.
struct PipelinedRead {
  std::uint64_t seq = 0;
  bool after = false;
  Bytes command;
};

// A log entry and the reads around it. Commands are encoded.
struct Step {
  Entry entry;
  std::vector<PipelinedRead> pipelined;
  std::vector<Bytes> reads;  // served after the entry
};

enum class History : std::uint8_t { kNeverRestarted, kRestarted, kFromSnapshot, kCold };
const char* to_string(History history);

// What twins went through, so that a test can check that their histories differed.
struct Events {
  std::uint64_t restarts = 0;
  std::uint64_t snapshots = 0;
  std::uint64_t fetched_records = 0;
  std::uint64_t fetched_chunks = 0;
};

// A state that does not reload and cold data that cannot be fetched are failed CHECKs.
class Twin {
 public:
  Twin(History history, const kv::Options& options, std::uint64_t seed, Events& events);

  // Returns the replies in order (kv/base/kept_reply.h), with the steps that scripts took.
  std::vector<Bytes> run(const Step& step);
  // The payload that this twin, as the leader, would log in place of the entry's.
  SharedBytes evaluate(const Entry& entry);
  // Checkpoints, restarts, evicts or installs a snapshot of `donor`, as its history demands.
  void age(const Twin& donor);
  void checkpoint();
  // Loads the last checkpoint and replays the log after it.
  void restart();

  Bytes digest() const;
  History history() const { return history_; }
  const kv::Machine& machine() const { return machine_; }

 private:
  std::vector<Bytes> apply(const Entry& entry, const std::vector<PipelinedRead>& reads);
  void read(const Command& command, ReplyWriter& reply);
  void scrub();
  void begin_checkpoint();
  void continue_checkpoint(std::int64_t budget_ns);
  kv::Machine load_checkpoint(bool cold) const;
  Bytes read_keyspace(Command command);
  void restore(const std::vector<kv::ColdRow>& missing);
  void fetch(const std::function<void(std::vector<kv::ColdRow>&)>& find_missing);

  History history_;
  kv::Options options_;
  Prng prng_;
  Events& events_;
  std::unique_ptr<store::Store> store_;
  kv::Machine machine_;
  std::vector<Entry> log_;  // since the last checkpoint
  // Of the checkpoint in progress: the entries of that log which it covers, and the digest there.
  std::optional<std::pair<std::size_t, std::uint64_t>> encoding_;
};

// Whether the order of its reply may differ between replicas. Such a reply is never stored.
bool walks_keyspace(Op op);

}  // namespace kvorum::twin
