// The read barriers of one group, from their arrival to their result (thesis, 6.4). A leader
// passes them to ReadRounds, and a follower collects them in batches that its leader answers.
// read.cc connects it to the messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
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
    Instant grant = {};  // the question's send time, if the answer grants a lease
  };

  ReadQueue(const Options& options, Now now);

  void add(const Read& read) { waiting_.push_back(read); }
  // Whether any read is in no round or batch yet.
  bool has_waiting() const { return !waiting_.empty(); }
  // An index that is only offered may never be committed. Its result is held until it is, and fails
  // if the leader changes first.
  void succeed(const ReadReady& read, bool is_only_offered);
  void release_held(Index commit) {
    if (!held_.empty()) {
      release_through(commit);
    }
  }
  void on_leader_changed();

  // The leader.
  std::vector<Read> take_waiting() { return std::exchange(waiting_, {}); }
  // The followers fail their reads themselves, when they see the term or the leader change.
  void fail_own(const std::vector<Read>& reads);

  // The follower. Returns the batch's number, or nothing if no read of this kind is waiting.
  std::optional<std::uint64_t> open_batch(bool accepts_lease, Instant deadline);
  // For a question that only renews a lease.
  std::uint64_t open_empty_batch(Instant deadline);
  // Returns whether the reply belongs to a known batch.
  bool on_reply(const Message& reply);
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

  void release_through(Index commit);
  void fail(const Batch& batch);

  NodeId self_;
  std::vector<Read> waiting_;
  std::vector<Batch> batches_;
  std::vector<Batch> overdue_;  // reported as failed, but their answers are still accepted
  std::uint64_t last_batch_;
  std::vector<ReadReady> held_;
  std::vector<ReadReady> ready_;
  std::vector<std::uint64_t> failed_;
};

}  // namespace kvorum::raft
