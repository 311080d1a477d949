// Reads the logs of this node's replicas for a follower's request, which may be at another node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "model/cluster/peer_command.h"
#include "node/base/cluster/queries.h"
#include "node/base/runtime.h"
#include "node/features/history/log_reply.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

// Asks a node for the partitions of `request`. It answers with a LogAnswer.
struct LogQuery {
  static constexpr PeerOp kOp = PeerOp::kLog;
  std::uint64_t max_bytes = 0;
  LogRequest request;

  static void each_field(auto& self, auto& field) { field(self.max_bytes, self.request); }
};

struct LogAnswer {
  std::map<PartitionId, LogPiece> pieces;

  static void each_field(auto& self, auto& field) { field(self.pieces); }
};

// Serves one query at a time, and one of its partitions at a time, so at most one disk read is in
// progress. Only their ReadIndex rounds run in parallel.
class LogServer {
 public:
  static constexpr std::size_t kMaxQueries = 8;  // further ones are refused

  LogServer(Runtime& runtime, Queries& queries, const Partitions& partitions)
      : runtime_(runtime), queries_(queries), partitions_(partitions) {}

  void on_message(const Query& query, const LogQuery& message);
  void on_loaded(raft::Loaded loaded);
  void drain(Output& out);

 private:
  struct Read {
    enum class Step : std::uint8_t { kConfirm, kVerifyCursor, kCopy };

    PartitionId id;
    std::optional<LogCursor> after;
    std::uint64_t round = 0;  // of ReadIndex
    LogConfirmation confirmation = {};
    Step step = Step::kConfirm;
  };
  struct Job {
    Answer answer;
    Instant deadline;  // of the ReadIndex rounds
    std::size_t max_bytes = 0;
    std::size_t bytes = 0;
    bool has_begun = false;
    std::deque<Read> reads = {};
    LogAnswer result = {};
  };

  // Null unless the replica can be expected to confirm a round soon.
  Partition* usable_replica(PartitionId id) const;
  // These return nothing while they wait.
  std::optional<LogPiece> advance(Job& job, Read& read, Output& out);
  std::optional<LogPiece> confirm(const Job& job, Read& read, Partition& partition);
  std::optional<LogPiece> copy(const Job& job, const Read& read, const Partition& partition,
                               Output& out);
  // From memory, or else from the disk. It has no entries if the log is truncated there.
  std::optional<raft::Loaded> load(const Partition& partition, raft::LoadRequest request,
                                   Output& out);
  void send(Answer answer);

  Runtime& runtime_;
  Queries& queries_;
  const Partitions& partitions_;
  std::deque<Job> jobs_;
  bool is_loading_ = false;
  std::optional<raft::Loaded> loaded_;
  Timer wake_{runtime_.timers()};
};

}  // namespace kvorum::node
