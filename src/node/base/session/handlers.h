// Binds the handlers that the command table names to the modules that implement them.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "commands/arguments.h"
#include "commands/commands.h"
#include "model/reply.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

class Handlers {
 public:
  // Runs when the command is first in its queue.
  using Reply = std::function<void(Session&, Args, ReplyWriter&)>;
  // Makes the request for a command that has to wait. Null leaves the command to its Reply.
  using Factory = std::function<Result<RequestPtr>(Args)>;

  explicit Handlers(Sessions& sessions) : sessions_(sessions) {}

  void on_reply(Handler handler, Reply reply) { bound_[handler].reply = std::move(reply); }
  void on_request(Handler handler, Factory factory) {
    bound_[handler].factory = std::move(factory);
  }

  Result<RequestPtr> make_request(Handler handler, Args args) const;
  // The request that only calls the handler's Reply.
  RequestPtr make_immediate(Handler handler, Args args) const;
  // The same as a PassiveRequest, for a command with cmd::kPassive.
  RequestPtr make_passive(const Session& session, Handler handler, Args args) const;
  // Calls the Reply now, and returns the PassiveRequest that passes its result on.
  RequestPtr run_early(Session& session, Handler handler, Args args) const;

 private:
  struct Binding {
    Reply reply;
    Factory factory;
  };

  Sessions& sessions_;
  std::map<Handler, Binding> bound_;
};

// Replies with -ERR.
inline void refuse(ReplyWriter& reply, std::string text) {
  reply.error({ErrorCode::kGeneric, std::move(text)});
}

}  // namespace kvorum::node
