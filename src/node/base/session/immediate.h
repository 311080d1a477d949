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

// The reply to MULTI, to a command queued after it, or to CLIENT CACHING. It does not interrupt
// pipelining.
class TransactionPart final : public Request {
 public:
  // `status` is a literal.
  TransactionPart(Sessions& sessions, ByteView status)
      : Request(Kind::kTransactionPart), sessions_(sessions), status_(status) {}
  bool may_follow(Session& session, const Request&) override {
    return session.started_in.has_value();
  }
  void reply(Session& session) override { sessions_.reply(session).status(status_); }

 private:
  Sessions& sessions_;
  ByteView status_;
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
