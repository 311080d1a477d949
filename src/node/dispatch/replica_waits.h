// WAIT and WAITAOF. This node asks the others whether they have the connection's writes, at growing
// intervals, until enough of them do. They keep no state, so a lost message or a restart needs no
// handling.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "model/query.h"
#include "node/cluster/module.h"
#include "node/leaderless/leaderless.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/sessions.h"
#include "node/session/write_history.h"

namespace kvorum::node {

struct WaitTerms {
  bool on_disk = false;  // WAITAOF
  bool local = false;    // also on this node's disk
  std::int64_t replicas = 0;
  std::int64_t timeout_ms = 0;
};

// The arguments of WAIT or WAITAOF, including the name.
Result<WaitTerms> parse_wait(Args args);

class ReplicaWaits {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    ClusterModule& cluster;
    Partitions& partitions;
    const Leaderless& leaderless;
  };

  explicit ReplicaWaits(const Deps& deps)
      : deps_(deps), next_id_(deps.runtime.client_id().value()) {}

  void bind(Handlers& handlers);
  // Returns whether the query was a question or an answer of WAIT.
  bool on_query(const Query& query);
  // From now on, every WAIT returns its count at once.
  void begin_shutdown();

 private:
  class WaitRequest;

  struct Wait {
    ConnId conn;
    WaitTerms terms;
    Instant deadline;
    WriteHistory::Sources sources = {};
    // A node's latest answer: a byte for each source, which is 1 if the node has its writes.
    std::map<NodeId, Bytes> answers = {};
    Instant ask_at = Instant::min();
    Duration interval = {};
  };

  Result<Wait> make_wait(const Session& session, const WaitTerms& terms) const;
  // Returns the id of the wait.
  std::uint64_t begin(Wait&& made);
  void reply_counts(const Wait& wait, ReplyWriter& reply) const;
  bool has_locally(const Wait& wait) const;
  // Repeats the questions and ends the waits that are due.
  void on_timer();
  std::int64_t count(const Wait& wait) const;
  bool is_over(const Wait& wait) const;
  void ask(std::uint64_t id, Wait& wait);
  Bytes answer(ByteView question, bool on_disk);
  bool has_writes(const WriteHistory::Source& source, std::uint64_t position, bool on_disk);

  Deps deps_;
  std::uint64_t next_id_;  // differs between starts, so that no old answer fits
  std::map<std::uint64_t, Wait> waits_;
  Timer timer_{deps_.runtime.timers(), [this] { on_timer(); }};
  bool stopping_ = false;
};

}  // namespace kvorum::node
