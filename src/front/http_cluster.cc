// GET /v1/cluster, GET /v1/history and POST /v1/faults.
#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "base/address.h"
#include "front/http_console.h"
#include "front/status_exchange.h"
#include "front/status_json.h"

namespace kvorum::front {
namespace {

constexpr std::size_t kMaxFaultBytes = 1024;

class ClusterExchange final : public StatusExchange {
 public:
  explicit ClusterExchange(const HttpOptions& options) : options_(options) {}

  Step begin() override {
    return std::vector<Words>{{"KV.STATUS"}, {"INFO", "topology", "staleness", "memory", "limits"}};
  }

 private:
  HttpResponse respond() const override {
    std::vector<std::string> consoles;
    for (const auto& node : announced_machines(options_)) {
      consoles.push_back(fmt::format(R"({{"node":{},"host":{},"port":{}}})", node.id.value(),
                                     json_text(bracketed(node.host)), node.http_port));
    }
    return json_response(
        200,
        fmt::format(R"({{"cluster":"{:016x}","fault_injection":{},"consoles":[{}],"nodes":{},)"
                    R"("links":{},"faults":{},"keyspaces":{},"staleness":{},"memory":{},)"
                    R"("shared_limit":{},"limits":{},"placement":{},"status":{}}})"
                    "\n",
                    options_.cluster.value(), options_.faults, fmt::join(consoles, ","),
                    records_json(info(), status::kNodeRecord),
                    records_json(info(), status::kLinkRecord),
                    records_json(info(), status::kFaultRecord),
                    records_json(info(), status::kKeyspaceRecord),
                    records_json(info(), status::kStalenessRecord), section_json(info(), "Memory"),
                    section_json(info(), "Limits"), records_json(info(), status::kLimitRecord),
                    records_json(info(), status::kPlacementRecord), status_json(node_status())));
  }

  const HttpOptions& options_;
};

class HistoryExchange final : public StatusExchange {
 public:
  Step begin() override { return std::vector<Words>{Words{"INFO", "history"}}; }

 private:
  HttpResponse respond() const override {
    return json_response(
        200, fmt::format("{{\"samples\":{}}}\n", records_json(info(), status::kSampleRecord)));
  }
};

class FaultExchange final : public Exchange {
 public:
  explicit FaultExchange(Words command) : command_(std::move(command)) {}

  Step begin() override { return std::vector<Words>{command_}; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [reply, error] = replies.front();
    if (error) {
      return error_response(*error);
    }
    if (reply.type != wire::Reply::Type::kArray) {
      return HttpResponse{204, "", {}, {}};
    }
    Bytes rules;
    for (const auto& rule : reply.elements) {
      rules += rule.text + '\n';
    }
    return text_response(200, std::move(rules));
  }

 private:
  Words command_;
};

HttpResponse unknown_parameter(const HttpTarget& target) {
  return error_response(400, "ERR",
                        fmt::format("unknown query parameter '{}'", target.query.front().first));
}

}  // namespace

std::vector<Machine> announced_machines(const HttpOptions& options) {
  auto machines = options.machines;
  if (options.announced != nullptr) {
    std::erase_if(machines,
                  [&](const Machine& node) { return options.announced->contains(node.id); });
    for (const auto& [id, address] : *options.announced) {
      if (address.http_port != 0) {
        machines.push_back({id, address.host, address.http_port});
      }
    }
  }
  std::ranges::sort(machines, {}, &Machine::id);
  return machines;
}

Routed cluster_exchange(const HttpTarget& target, const HttpOptions& options) {
  if (!target.query.empty()) {
    return unknown_parameter(target);
  }
  return std::make_unique<ClusterExchange>(options);
}

Routed history_exchange(const HttpTarget& target) {
  if (!target.query.empty()) {
    return unknown_parameter(target);
  }
  return std::make_unique<HistoryExchange>();
}

Routed fault_exchange(const HttpRequest& request, const HttpTarget& target) {
  if (!target.query.empty()) {
    return unknown_parameter(target);
  }
  if (request.body.size() > kMaxFaultBytes) {
    return error_response(413, "ERR", fmt::format("the body exceeds {} bytes", kMaxFaultBytes));
  }
  Words command{"KV.FAULT"};
  std::istringstream body(request.body);
  for (Bytes argument; body >> argument;) {
    command.push_back(argument);
  }
  if (command.size() == 1) {
    return error_response(400, "ERR", "the body must be the arguments of KV.FAULT, like: cut 1 2");
  }
  return std::make_unique<FaultExchange>(std::move(command));
}

}  // namespace kvorum::front
