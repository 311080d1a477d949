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
#include "node/features/history/slow_partitions.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

// Asks a node for the partitions of `request`. It answers with a LogAnswer.
struct LogQuery {
  static constexpr PeerOp kOp = PeerOp::kLog;
  std::uint64_t max_bytes = 0;
  LogRequest request;

  static void each_field(auto& self, auto& field) { field(self.max_bytes, self.request); }
};

// It omits the partitions whose ReadIndex takes much longer than that of the others. The asker
// repeats its query for those.
struct LogAnswer {
  std::map<PartitionId, ByteView> pieces;  // each is an encoded LogPiece

  static LogPiece::Status status_of(ByteView piece) {
    return static_cast<LogPiece::Status>(Reader(piece).varint());
  }
  static void each_field(auto& self, auto& field) { field(self.pieces); }
};

// The ReadIndex rounds of all queries run in parallel. The logs are then read for one query at a
// time, and one of its partitions at a time, so at most one disk read is in progress.
class LogServer {
 public:
  static constexpr std::size_t kMaxQueries = 8;  // further ones are refused

  LogServer(Runtime& runtime, Queries& queries, const Partitions& partitions, SlowPartitions& slow)
      : runtime_(runtime), queries_(queries), partitions_(partitions), slow_(slow) {}

  void on_message(const Query& query, const LogQuery& message);
  void on_loaded(raft::Loaded loaded);
  void drain(Output& out);

 private:
  struct Read {
    PartitionId id;
    std::optional<LogCursor> after;
    std::uint64_t round = 0;  // of ReadIndex
    LogConfirmation confirmation = {};
    bool is_cursor_verified = false;
    LogPiece piece = {};              // without its entries
    std::vector<Entry> entries = {};  // they share their payloads with the log
    std::size_t bytes = 0;            // of those
  };
  struct Job {
    Answer answer;
    Instant deadline;  // of the ReadIndex rounds
    std::size_t max_bytes = 0;
    std::size_t bytes = 0;
    bool has_confirmed = false;  // any round
    std::vector<Read> unconfirmed = {};
    std::deque<Read> to_load = {};
    std::vector<Read> done = {};
  };

  // Null unless the replica can be expected to confirm a round soon.
  Partition* usable_replica(PartitionId id) const;
  // Moves the first job that need not wait any longer to `current_`, or else sets the timer.
  void begin_job();
  void take_confirmed(Job& job);
  // These three return whether the read is done.
  static bool confirm(Read& read, const Partition& partition);
  bool advance(const Job& job, Read& read, Output& out);
  bool take_entries(const Job& job, Read& read, const Partition& partition, Output& out);
  static Bytes encode_answer(const Job& job);
  // From memory, or else from the disk. It has no entries if the log is truncated there.
  std::optional<raft::Loaded> load(const Partition& partition, raft::LoadRequest request,
                                   Output& out);
  void send(Answer answer);

  Runtime& runtime_;
  Queries& queries_;
  const Partitions& partitions_;
  SlowPartitions& slow_;
  std::vector<Job> jobs_;
  std::optional<Job> current_;
  bool is_loading_ = false;
  std::optional<raft::Loaded> loaded_;
  Timer wake_{runtime_.timers()};
};

}  // namespace kvorum::node
