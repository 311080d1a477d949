#include "node/session/handlers.h"

#include <memory>

#include "base/check.h"

namespace kvorum::node {
namespace {

class LocalCommand final : public Request {
 public:
  LocalCommand(Sessions& sessions, const Handlers::Reply& handler, Args args)
      : Request(Kind::kImmediate), sessions_(sessions), handler_(handler), packed_(pack(args)) {}
  void reply(Session& session) override {
    handler_(session, unpack(packed_), sessions_.reply(session));
  }

 private:
  Sessions& sessions_;
  const Handlers::Reply& handler_;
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
  return std::make_unique<LocalCommand>(sessions_, found->second.reply, args);
}

RequestPtr Handlers::make_immediate(Handler handler, Args args) const {
  return std::make_unique<LocalCommand>(sessions_, bound_.at(handler).reply, args);
}

}  // namespace kvorum::node
