// WAIT and WAITAOF. This node asks the others whether they have the connection's writes, at growing
// intervals, until enough of them do. They keep no state, so a lost message or a restart needs no
// handling.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "model/cluster/peer_command.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/sessions.h"
#include "node/base/session/write_history.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

struct WaitTerms {
  bool on_disk = false;  // WAITAOF
  bool local = false;    // also on this node's disk
  std::int64_t replicas = 0;
  std::int64_t timeout_ms = 0;
};

// The arguments of WAIT or WAITAOF, including the name.
Result<WaitTerms> parse_wait(Args args);

struct ReplicaWaitMessage {
  static constexpr PeerOp kOp = PeerOp::kReplicated;
  enum class Type : std::uint8_t { kQuestion, kAnswer, kDiskQuestion };
  struct Write {
    WriteHistory::Source source;
    std::uint64_t position = 0;

    static void each_field(auto& self, auto& field) {
      auto& coordinator = self.source.coordinator;
      field.fixed(self.source.partition, coordinator.node, coordinator.incarnation, self.position);
    }
  };

  Type type = Type::kQuestion;
  std::uint64_t wait_id = 0;
  std::vector<Write> writes = {};  // of a question
  Bytes flags = {};                // of an answer: for each write, 1 if the sender has it

  static void each_field(auto& self, auto& field) {
    field.command_header(self.wait_id, self.type);
    field.arguments(
        [&] { self.type == Type::kAnswer ? field.rest(self.flags) : field.rest(self.writes); });
    field.require(self.type <= Type::kDiskQuestion);
  }
};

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
  void on_message(const Query& query, const ReplicaWaitMessage& message);
  // From now on, every WAIT returns its count at once.
  void begin_shutdown();

 private:
  class WaitRequest;

  struct Wait {
    ConnId conn;
    WaitTerms terms;
    Instant deadline;
    WriteHistory::Sources sources = {};
    std::map<NodeId, Bytes> answers = {};  // the flags of each node's latest one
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
  Bytes answer(const ReplicaWaitMessage& question);
  bool has_writes(const WriteHistory::Source& source, std::uint64_t position, bool on_disk);
  bool has_entries(PartitionId id, std::uint64_t position, bool on_disk);

  Deps deps_;
  std::uint64_t next_id_;  // differs between starts, so that no old answer fits
  std::map<std::uint64_t, Wait> waits_;
  Timer timer_{deps_.runtime.timers(), [this] { on_timer(); }};
  bool stopping_ = false;
};

}  // namespace kvorum::node
