// GET /v1/health and GET /v1/events.
#include <fmt/format.h>

#include "front/health_json.h"
#include "front/http_console.h"
#include "front/status_exchange.h"
#include "health/health_text.h"
#include "health/problems.h"
#include "health/text.h"

namespace kvorum::front {
namespace {

class HealthExchange final : public StatusExchange {
 public:
  explicit HealthExchange(std::string directory) : directory_(std::move(directory)) {}

  Step begin() override { return std::vector<Words>{Words{"INFO", "health"}}; }

 private:
  HttpResponse respond() const override {
    auto health = status::decode_health(status::to_text(info()));
    if (!health) {
      return error_response(503, "LOADING", "the node does not report its health yet");
    }
    status::name_cluster_directory(*health, directory_);
    return json_response(200, json_line(health_json(*health)));
  }

  std::string directory_;
};

// The arguments of slow requests come from SLOWLOG GET, so that its permissions apply. A refusal
// would be recorded in the ACL log at every poll, so it is sent only for users who may run it.
class EventsExchange final : public Exchange {
 public:
  explicit EventsExchange(NodeId self) : self_(self) {}

  Step begin() override { return std::vector<Words>{Words{"INFO", "events"}}; }

  void take_report(StatusReply&& reply) override {
    if (const auto* info = std::get_if<status::Info>(&reply.content)) {
      const auto text = status::to_text(*info);
      recent_ = status::decode_events(text);
      may_read_slow_log_ =
          text.find(fmt::format("\n{}:1", status::kSlowLogAccessField)) != Bytes::npos;
    }
  }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [reply, error] = replies.front();
    if (std::exchange(has_events_, true)) {
      return respond(reply.elements);
    }
    if (error) {
      return error_response(*error);
    }
    if (!may_read_slow_log_ ||
        std::ranges::count(recent_.slow_requests, self_, &status::SlowRequest::node) == 0) {
      return respond({});
    }
    return std::vector<Words>{Words{"SLOWLOG", "GET", "128"}};
  }

 private:
  HttpResponse respond(const std::vector<wire::Reply>& slow_log) const {
    constexpr std::size_t kArguments = 3;  // after the id, the time and the duration
    auto document = events_json(recent_);
    for (std::size_t i = 0; i < recent_.slow_requests.size(); ++i) {
      const auto& request = recent_.slow_requests[i];
      const auto entry = std::ranges::find_if(slow_log, [&](const wire::Reply& one) {
        return one.elements.size() > kArguments && one.elements.front().integer == request.id;
      });
      if (request.node == self_ && entry != slow_log.end()) {
        for (const auto& argument : entry->elements[kArguments].elements) {
          document["slow_requests"][i]["arguments"].push_back(argument.text);
        }
      }
    }
    return json_response(200, json_line(document));
  }

  NodeId self_;
  status::RecentEvents recent_;
  bool may_read_slow_log_ = false;
  bool has_events_ = false;
};

}  // namespace

Routed health_exchange(const HttpTarget& target, const HttpOptions& options) {
  if (!target.query.empty()) {
    return error_response(400, "ERR",
                          fmt::format("unknown query parameter '{}'", target.query.front().first));
  }
  if (target.path == "/v1/events") {
    return std::make_unique<EventsExchange>(options.self);
  }
  return std::make_unique<HealthExchange>(options.cluster_directory);
}

}  // namespace kvorum::front
