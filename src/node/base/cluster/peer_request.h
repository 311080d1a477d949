// Requests that wait for other nodes: the common base, KV.SEND and KV.FAULT.
#pragma once

#include <optional>
#include <vector>

#include "commands/arguments.h"
#include "model/cluster/peer_command.h"
#include "model/command.h"
#include "node/base/cluster/faults.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/queries.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

// Ready once all of its queries are answered. Cancelling reports the remaining nodes as silent.
class PeerRequest : public Request {
 public:
  explicit PeerRequest(Queries& queries) : queries_(queries) {}
  bool ready(Session& session) override { return queries_.settled(session.id); }
  std::optional<Error> cancel(Session& session) override;
  void on_disconnect(Session& session) override { queries_.take(session.id); }

 protected:
  Queries& queries_;
};

// KV.SEND writes a text into the log of other nodes, to show what a link does to a message.
class SendRequest final : public PeerRequest {
 public:
  SendRequest(Runtime& runtime, Sessions& sessions, const Membership& membership, Queries& queries,
              Args args)
      : PeerRequest(queries),
        runtime_(runtime),
        sessions_(sessions),
        membership_(membership),
        words_(pack(args)) {}
  Result<void> start(Session& session, const Command&) override;
  // [[node, sent ms, arrived ms], ...]; of one that did not answer [node, why].
  void reply(Session& session) override;

 private:
  // Whom it names, in the order of their ids.
  Result<std::vector<NodeId>> receivers(Args args) const;

  Runtime& runtime_;
  Sessions& sessions_;
  const Membership& membership_;
  Bytes words_;  // packed
  WallMs sent_;
  std::vector<NodeId> receivers_;  // as at the start: one may be removed before the reply
};

// The text of a KV.SEND. It is answered with the time of its arrival.
struct TellMessage {
  static constexpr PeerOp kOp = PeerOp::kTell;
  WallMs sent;
  ByteView text;

  static void each_field(auto& self, auto& field) {
    field.command_header(self.sent);
    field.arguments(self.text);
    field.require(self.sent > WallMs(INT64_MIN / 2));  // the receiver subtracts it from its time
  }
};

// Logs the text with the sender's and the receiver's time.
void log_message(Runtime& runtime, NodeId from, const TellMessage& message);

class FaultRequest final : public Request {
 public:
  FaultRequest(Runtime& runtime, Sessions& sessions, Faults& faults, Args args)
      : runtime_(runtime), sessions_(sessions), faults_(faults), words_(pack(args)) {}
  Result<void> start(Session& session, const Command&) override;
  bool ready(Session& session) override { return faults_.settled(session.id); }
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override { return faults_.abandon(session.id); }
  void on_disconnect(Session& session) override { faults_.forget(session.id); }

 private:
  Runtime& runtime_;
  Sessions& sessions_;
  Faults& faults_;
  Bytes words_;  // packed
};

}  // namespace kvorum::node
