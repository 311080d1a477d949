// GET /v1/cluster, GET /v1/history, GET /v1/permissions and POST /v1/faults.
#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "base/address.h"
#include "front/api_json.h"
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
    return object_response(200, [this](JsonWriter& json) {
      json.member("cluster", fmt::format("{:016x}", options_.cluster.value()));
      json.member("fault_injection", options_.faults).key("consoles").begin_array();
      for (const auto& node : announced_machines(options_)) {
        json.begin_object().member("node", node.id.value()).member("host", bracketed(node.host));
        json.member("port", node.http_port).end_object();
      }
      json.end_array();
      write_records(info(), status::kNodeRecord, json.key("nodes"));
      write_records(info(), status::kLinkRecord, json.key("links"));
      write_records(info(), status::kFaultRecord, json.key("faults"));
      write_records(info(), status::kKeyspaceRecord, json.key("keyspaces"));
      write_records(info(), status::kStalenessRecord, json.key("staleness"));
      write_section(info(), "Memory", json.key("memory"));
      write_section(info(), "Limits", json.key("shared_limit"));
      write_records(info(), status::kLimitRecord, json.key("limits"));
      write_records(info(), status::kPlacementRecord, json.key("placement"));
      json.key("status").raw(status_json(node_status()));
    });
  }

  const HttpOptions& options_;
};

class HistoryExchange final : public StatusExchange {
 public:
  Step begin() override { return std::vector<Words>{Words{"INFO", "history"}}; }

 private:
  HttpResponse respond() const override {
    return object_response(200, [this](JsonWriter& json) {
      write_records(info(), status::kSampleRecord, json.key("samples"));
    });
  }
};

class PermissionsExchange final : public StatusExchange {
 public:
  Step begin() override { return std::vector<Words>{Words{"INFO", "permissions"}}; }

 private:
  HttpResponse respond() const override {
    return object_response(200, [this](JsonWriter& json) {
      write_section(info(), status::kPermissionsTitle, json.key("access"));
      write_records(info(), status::kActionRecord, json.key("actions"));
      write_records(info(), status::kKeyspaceRecord, json.key("keyspaces"));
    });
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

Routed permissions_exchange(const HttpTarget& target) {
  if (!target.query.empty()) {
    return unknown_parameter(target);
  }
  return std::make_unique<PermissionsExchange>();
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
