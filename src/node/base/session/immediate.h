// Requests that wait for nothing but their turn.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "commands/arguments.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

class Refusal final : public Request {
 public:
  Refusal(Sessions& sessions, Error error, bool close = false)
      : Request(Kind::kImmediate), sessions_(sessions), error_(std::move(error)), close_(close) {}
  void reply(Session& session) override;

 private:
  Sessions& sessions_;
  Error error_;
  bool close_;
};

// Closes the connection once the requests ahead of it are answered. It never ends, so those behind
// it have no effect, and their client can safely send them to another node.
class Disconnection final : public DataRequest {
 public:
  explicit Disconnection(Sessions& sessions, const Terms& terms = {})
      : DataRequest(Kind::kGate, Access::kNone, terms), sessions_(sessions) {
    timeout = kNoTimeout;
  }
  bool ready(Session& session) override {
    sessions_.connections().close_after_replies(session.id);
    return false;
  }
  void reply(Session&) override {}

 private:
  Sessions& sessions_;
};

// Calls a function that writes the reply.
class LocalReply final : public Request {
 public:
  LocalReply(Sessions& sessions, std::function<void(ReplyWriter&)> write)
      : Request(Kind::kImmediate), sessions_(sessions), write_(std::move(write)) {}
  void reply(Session& session) override { write_(sessions_.reply(session)); }

 private:
  Sessions& sessions_;
  std::function<void(ReplyWriter&)> write_;
};

// A request whose reply depends on no data, and whose effect no other request needs before its own
// reply. It waits only for its turn to reply, so the requests around it overlap as if it were not
// there. It is never a setting.
class PassiveRequest : public Request {
 public:
  static constexpr Kind kKind = Kind::kPassive;

  explicit PassiveRequest(std::size_t reply_bytes) : Request(kKind), reply_bytes_(reply_bytes) {}
  bool may_follow(Session& session, const Request& ahead) final {
    return may_overlap(session, ahead);
  }
  // Whether the session has requests in progress, and one of this type would start behind them now.
  static bool would_overlap(const Session& session) {
    return session.started > 0 && session.started == session.queue.size() &&
           may_overlap(session, *session.queue.back().request);
  }
  std::size_t reply_bytes() const { return reply_bytes_; }

 private:
  // Other types of request expect that nothing has started behind them.
  static bool may_overlap(const Session& session, const Request& ahead) {
    return session.started_in || session.only_reads || ahead.kind == kKind ||
           ahead.kind == Kind::kLeaderless || ahead.kind == Kind::kPublish;
  }

  std::size_t reply_bytes_;
};

// The reply to MULTI, to a command queued after it, or to CLIENT CACHING.
class TransactionPart final : public PassiveRequest {
 public:
  // `status` is a literal.
  TransactionPart(Sessions& sessions, ByteView status)
      : PassiveRequest(sizeof("+QUEUED\r\n") - 1), sessions_(sessions), status_(status) {}
  void reply(Session& session) override { sessions_.reply(session).status(status_); }

 private:
  Sessions& sessions_;
  ByteView status_;
};

// For a command that has run when it was parsed.
class RecordedReply final : public PassiveRequest {
 public:
  // `recorded` comes from a kv::ReplyRecorder.
  RecordedReply(Sessions& sessions, Bytes recorded)
      : PassiveRequest(recorded.size()), sessions_(sessions), recorded_(std::move(recorded)) {}
  void reply(Session& session) override;

 private:
  Sessions& sessions_;
  Bytes recorded_;
};

// Arguments that arrived behind a setting such as SELECT, and are parsed once that has run.
class Deferred final : public Request {
 public:
  static constexpr Kind kKind = Kind::kDeferred;
  explicit Deferred(Args args) : Request(kKind), packed_(pack(args)) {}
  ByteView name() const { return unpack_first(packed_); }
  std::vector<ByteView> args() const { return unpack(packed_); }
  void reply(Session&) override;

 private:
  Bytes packed_;
};

}  // namespace kvorum::node
