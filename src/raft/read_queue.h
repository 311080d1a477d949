// The read barriers of one group, from their arrival to their result (thesis, 6.4). A leader
// collects them in rounds that a majority confirms, and a follower in batches that its leader
// answers. read.cc connects it to the messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "raft/raft.h"

namespace kvorum::raft {

class ReadQueue {
 public:
  static constexpr std::size_t kMaxOverdueBatches = 64;

  // This node's own, under the caller's tag, or a follower's batch.
  struct Read {
    NodeId from;
    std::uint64_t tag = 0;
    bool accepts_lease = false;
  };
  struct Round {
    std::uint64_t number = 0;
    Index index;
    std::vector<Read> reads;
  };

  ReadQueue(const Options& options, Now now);

  void add(const Read& read) { waiting_.push_back(read); }
  // Whether any read is in no round or batch yet.
  bool has_waiting() const { return !waiting_.empty(); }
  void succeed(const ReadReady& read) { ready_.push_back(read); }

  // The leader.
  std::uint64_t last_round() const { return last_round_; }
  bool has_rounds() const { return !rounds_.empty(); }
  void open_round(Index commit);
  // Removes the oldest round, unless it is newer than `confirmed`.
  std::optional<Round> take_round(std::uint64_t confirmed);
  void on_step_down();

  // The follower. Returns the batch's number, or nothing if no read of this kind is waiting.
  std::optional<std::uint64_t> open_batch(bool accepts_lease, Instant deadline);
  // Returns whether the reply belongs to a known batch.
  bool on_reply(const Message& reply);
  void on_leader_changed();
  Instant deadline() const { return batches_.empty() ? Instant::max() : batches_.front().deadline; }
  void expire(Instant now);

  void drain(Output& out) {
    out.reads.swap(ready_);
    out.failed_reads.swap(failed_);
  }

 private:
  struct Batch {
    std::uint64_t number = 0;
    Instant deadline;
    std::vector<std::uint64_t> tags;
  };

  void fail(const Batch& batch);
  void fail_own(const std::vector<Read>& reads);

  NodeId self_;
  std::vector<Read> waiting_;
  std::deque<Round> rounds_;
  std::uint64_t last_round_ = 0;
  std::vector<Batch> batches_;
  std::vector<Batch> overdue_;  // reported as failed, but their answers are still accepted
  std::uint64_t last_batch_;
  std::vector<ReadReady> ready_;
  std::vector<std::uint64_t> failed_;
};

}  // namespace kvorum::raft
