// What operators and their programs look at: /v1/status, /metrics, /healthz, /readyz.
#include <fmt/format.h>

#include <map>

#include "front/metrics.h"
#include "front/status_exchange.h"
#include "front/status_json.h"

namespace kvorum::front {
namespace {

class AdminExchange final : public StatusExchange {
 public:
  enum class Kind : std::uint8_t { kStatus, kMetrics, kHealth, kReady, kReadyReads, kReadyWrites };

  AdminExchange(Kind kind, const HttpOptions& options) : kind_(kind), options_(options) {}

  Step begin() override {
    switch (kind_) {
      case Kind::kStatus:
        return std::vector<Words>{{"KV.STATUS"}};
      case Kind::kMetrics:
        return std::vector<Words>{{"INFO", "default", "commandstats", "levels", "limits",
                                   "staleness", "topology", "health"},
                                  {"KV.STATUS"}};
      case Kind::kReady:
      case Kind::kReadyReads:
      case Kind::kReadyWrites:
      case Kind::kHealth:
        break;
    }
    return std::vector<Words>{{"KV.READY"}};
  }

 private:
  HttpResponse respond() const override {
    switch (kind_) {
      case Kind::kStatus:
        return json_response(200, status_json(node_status()));
      case Kind::kMetrics:
        return HttpResponse{200,
                            "text/plain; version=0.0.4; charset=utf-8",
                            metrics_text(info(), node_status()),
                            {}};
      case Kind::kReady:
      case Kind::kReadyReads:
      case Kind::kReadyWrites:
        return ready();
      case Kind::kHealth:
        break;
    }
    return json_response(200, fmt::format("{{\"status\":\"ok\",\"node\":{},\"version\":{}}}\n",
                                          options_.self.value(), json_text(options_.version)));
  }

  HttpResponse ready() const {
    const auto& state = readiness();
    const bool lacks_redundancy = kind_ == Kind::kReady && state.redundancy;
    const bool serves = (kind_ == Kind::kReadyWrites || state.serves_reads()) &&
                        (kind_ == Kind::kReadyReads || state.serves_writes());
    return json_response(
        serves && !lacks_redundancy ? 200 : 503,
        fmt::format(
            "{{\"reads\":{},\"writes\":{}{}}}\n", json_text(to_string(state.reads)),
            json_text(to_string(state.writes)),
            lacks_redundancy ? ",\"redundancy\":" + json_text(to_string(*state.redundancy)) : ""));
  }

  Kind kind_;
  const HttpOptions& options_;
};

}  // namespace

Routed admin_exchange(const HttpTarget& target, const HttpOptions& options) {
  using Kind = AdminExchange::Kind;
  static const std::map<ByteView, Kind> kKinds = {
      {"/v1/status", Kind::kStatus},        {"/metrics", Kind::kMetrics},
      {"/healthz", Kind::kHealth},          {"/readyz", Kind::kReady},
      {"/readyz/reads", Kind::kReadyReads}, {"/readyz/writes", Kind::kReadyWrites},
  };
  return std::make_unique<AdminExchange>(kKinds.at(target.path), options);
}

}  // namespace kvorum::front
