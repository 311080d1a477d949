#include "node/base/session/handlers.h"

#include <memory>

#include "base/check.h"
#include "kv/base/kept_reply.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

void run_node_command(Handler handler, const Handlers::Reply& run, Session& session, Args args,
                      ReplyWriter& reply) {
  if (session.port_filter == nullptr ||
      !session.port_filter->intercept(handler, session, args, reply)) {
    run(session, args, reply);
  }
}

template <class Base>
class LocalCommand final : public Base {
 public:
  LocalCommand(auto base, Sessions& sessions, Handler handler, const Handlers::Reply& run,
               Bytes packed)
      : Base(base), sessions_(sessions), handler_(handler), run_(run), packed_(std::move(packed)) {}
  void reply(Session& session) override {
    const auto args = unpack(packed_);
    run_node_command(handler_, run_, session, args, sessions_.reply(session));
  }

 private:
  Sessions& sessions_;
  Handler handler_;
  const Handlers::Reply& run_;
  Bytes packed_;
};

}  // namespace

Result<RequestPtr> Handlers::make_request(Handler handler, Args args) const {
  const auto found = bound_.find(handler);
  CHECK(found != bound_.end(), "no module handles '{}'", args[0]);
  if (found->second.factory) {
    if (auto request = found->second.factory(args); !request || *request != nullptr) {
      return request;
    }
  }
  return make_immediate(handler, args);
}

RequestPtr Handlers::make_immediate(Handler handler, Args args) const {
  return std::make_unique<LocalCommand<Request>>(Request::Kind::kImmediate, sessions_, handler,
                                                 bound_.at(handler).reply, pack(args));
}

RequestPtr Handlers::make_passive(const Session& session, Handler handler, Args args) const {
  constexpr std::size_t kPassiveReplyBytes = 32;  // besides the arguments
  constexpr std::size_t kClientLineBytes = 512;   // besides the names
  auto packed = pack(args);
  const auto reply_bytes = packed.size() + (handler == Handler::kClient
                                                ? kClientLineBytes + session.charges.names.bytes()
                                                : kPassiveReplyBytes);
  return std::make_unique<LocalCommand<PassiveRequest>>(
      reply_bytes, sessions_, handler, bound_.at(handler).reply, std::move(packed));
}

RequestPtr Handlers::run_early(Session& session, Handler handler, Args args) const {
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  run_node_command(handler, bound_.at(handler).reply, session, args, recorder);
  return std::make_unique<RecordedReply>(sessions_, std::move(recorded));
}

}  // namespace kvorum::node
