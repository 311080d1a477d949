// GET /v1/cluster and POST /v1/faults.
#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "front/http_console.h"
#include "front/info_records.h"

namespace kvorum::front {
namespace {

constexpr std::size_t kMaxFaultBytes = 1024;

bool is_decimal(ByteView text) {
  const auto is_digits = [](ByteView part) {
    return !part.empty() && part.find_first_not_of("0123456789") == ByteView::npos;
  };
  const auto point = text.find('.');
  return is_digits(text.substr(0, point)) &&
         (point == ByteView::npos || is_digits(text.substr(point + 1)));
}

std::string json_records(ByteView info, ByteView kind) {
  std::vector<std::string> objects;
  for (const auto& record : info_records(info, kind)) {
    std::vector<std::string> members;
    members.reserve(record.size());
    for (const auto& [name, value] : record) {
      members.push_back(json_text(name) + ':' +
                        (is_decimal(value) ? Bytes(value) : json_text(value)));
    }
    objects.push_back(fmt::format("{{{}}}", fmt::join(members, ",")));
  }
  return fmt::format("[{}]", fmt::join(objects, ","));
}

class ClusterExchange final : public Exchange {
 public:
  explicit ClusterExchange(const HttpOptions& options) : Exchange(Ask()), options_(options) {}

  Step begin() override {
    return std::vector<Words>{{"KV.STATUS"}, {"INFO", "topology", "staleness"}};
  }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    for (const auto& one : replies) {
      if (one.error) {
        return error_response(*one.error);
      }
    }
    std::vector<std::string> consoles;
    for (const auto& node : options_.machines) {
      consoles.push_back(fmt::format(R"({{"node":{},"host":{},"port":{}}})", node.id.value(),
                                     json_text(node.host), node.http_port));
    }
    const auto& info = replies[1].reply.text;
    return json_response(
        200, fmt::format(R"({{"cluster":"{:016x}","fault_injection":{},"consoles":[{}],"nodes":{},)"
                         R"("links":{},"faults":{},"keyspaces":{},"staleness":{},"status":{}}})"
                         "\n",
                         options_.cluster.value(), options_.faults, fmt::join(consoles, ","),
                         json_records(info, "node"), json_records(info, "link"),
                         json_records(info, "fault"), json_records(info, "keyspace"),
                         json_records(info, "staleness"), status_json(replies[0].reply.text)));
  }

 private:
  const HttpOptions& options_;
};

class FaultExchange final : public Exchange {
 public:
  explicit FaultExchange(Words command) : Exchange(Ask()), command_(std::move(command)) {}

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

Routed cluster_exchange(const HttpTarget& target, const HttpOptions& options) {
  if (!target.query.empty()) {
    return unknown_parameter(target);
  }
  return std::make_unique<ClusterExchange>(options);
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
