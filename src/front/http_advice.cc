// GET /v1/advice.
#include <fmt/format.h>

#include "front/advice_json.h"
#include "front/http_console.h"

namespace kvorum::front {
namespace {

class AdviceExchange final : public Exchange {
 public:
  Step begin() override { return std::vector<Words>{Words{"KV.ADVISE"}}; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [reply, error] = replies.front();
    return error ? error_response(*error) : json_response(200, advice_json(reply));
  }
};

}  // namespace

Routed advice_exchange(const HttpTarget& target) {
  if (!target.query.empty()) {
    return error_response(400, "ERR",
                          fmt::format("unknown query parameter '{}'", target.query.front().first));
  }
  return std::make_unique<AdviceExchange>();
}

}  // namespace kvorum::front
