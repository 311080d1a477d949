// Moves leaderless requests between the sessions and the core.
//
// A GET, a SET or a mergeable write mostly starts at once. It is held until a batch is full,
// another kind of request arrives or the iteration ends, so that the keys of a batch are prefetched
// together.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "commands/arguments.h"
#include "dynamo/records/table.h"
#include "model/command.h"
#include "model/reply.h"
#include "node/base/cluster/clock.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/options.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/base/session/command_gate.h"
#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/leaderless/operation.h"
#include "store/store.h"

namespace kvorum::node {

class Coordinator {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    MetadataGroup& meta;
    ClusterClock& clock;
    const Keyspaces& keyspaces;
    Leaderless& leaderless;
  };

  explicit Coordinator(const Deps& deps) : deps_(deps) {}
  void bind(Handlers& handlers);

  static bool may_hold(const Pending& pending, const Command& command) {
    return pending.request->kind == LeaderlessOperation::kKind &&
           (command.op == Op::kGet || command.op == Op::kSet || command.op == Op::kIncrBy ||
            command.op == Op::kCall);
  }
  void hold(const Session& session, Pending&& pending, const Command& command);
  bool holds() const { return held_count_ > 0; }
  // Enqueues the held requests. Must precede anything else that happens to a session.
  void flush() {
    if (holds()) {
      enqueue_held();
    }
  }

  // While the disk is behind, commands that add data wait, so that its queue does not fill memory.
  // Once it has stalled, they are refused instead.
  [[gnu::always_inline]] bool throttles() const {
    return deps_.leaderless.is_disk_behind() && !deps_.leaderless.is_disk_stalled();
  }
  RequestPtr throttle(Args args) { return gate_.hold(args); }

  // A reply lets the next request of its connection begin after drain().
  bool needs_drain() const { return holds() || deps_.leaderless.requests().has_new(); }
  // Collects the core's effects, and wakes the sessions whose requests are done.
  void drain(Output& out, store::Batch& batch);

 private:
  struct Held {
    ConnId conn;
    std::optional<Pending> pending;
    std::optional<Command> command;  // points into `arguments`
    Bytes arguments;                 // keeps its capacity
  };

  void tick();
  dynamo::ClockSource clock_source() const;
  void enqueue_held();
  void on_done(ConnId conn, std::uint64_t id);
  // KV.CONFLICTS [key]: losers of concurrent writes that this node knows of, newest first.
  void conflicts(const Session& session, Args args, ReplyWriter& reply) const;

  Deps deps_;
  Timer timer_{deps_.runtime.timers(), [this] { tick(); }};
  CommandGate gate_{deps_.runtime, [this] { return throttles(); },
                    Error{ErrorCode::kOom,
                          "the disk does not keep up with the writes that wait in "
                          "memory; nothing was done"}};
  std::array<Held, dynamo::Table::kFetch> held_;
  std::size_t held_count_ = 0;
  std::vector<std::pair<ConnId, std::uint64_t>> done_;
};

}  // namespace kvorum::node
