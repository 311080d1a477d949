#include "node/base/session/handlers.h"

#include <memory>

#include "base/check.h"

namespace kvorum::node {
namespace {

class LocalCommand final : public Request {
 public:
  LocalCommand(Sessions& sessions, Handler handler, const Handlers::Reply& run, Args args)
      : Request(Kind::kImmediate),
        sessions_(sessions),
        handler_(handler),
        run_(run),
        packed_(pack(args)) {}
  void reply(Session& session) override {
    const auto args = unpack(packed_);
    auto& writer = sessions_.reply(session);
    if (session.port_filter == nullptr ||
        !session.port_filter->intercept(handler_, session, args, writer)) {
      run_(session, args, writer);
    }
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
  return std::make_unique<LocalCommand>(sessions_, handler, found->second.reply, args);
}

RequestPtr Handlers::make_immediate(Handler handler, Args args) const {
  return std::make_unique<LocalCommand>(sessions_, handler, bound_.at(handler).reply, args);
}

}  // namespace kvorum::node
