#include "node/base/session/handlers.h"

#include <memory>

#include "base/check.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

template <class Base>
class LocalCommand final : public Base {
 public:
  LocalCommand(auto base, Sessions& sessions, Handler handler, const Handlers::Reply& run,
               Bytes packed)
      : Base(base), sessions_(sessions), handler_(handler), run_(run), packed_(std::move(packed)) {}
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
  return make_immediate(handler, args);
}

RequestPtr Handlers::make_immediate(Handler handler, Args args) const {
  constexpr std::size_t kPassiveReplyBytes = 32;  // besides the arguments
  const auto& binding = bound_.at(handler);
  auto packed = pack(args);
  if (binding.is_passive) {
    const auto reply_bytes = kPassiveReplyBytes + packed.size();
    return std::make_unique<LocalCommand<PassiveRequest>>(reply_bytes, sessions_, handler,
                                                          binding.reply, std::move(packed));
  }
  return std::make_unique<LocalCommand<Request>>(Request::Kind::kImmediate, sessions_, handler,
                                                 binding.reply, std::move(packed));
}

}  // namespace kvorum::node
