// The base of the HTTP requests that are answered from INFO, KV.STATUS and KV.READY.
#pragma once

#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "front/http_exchange.h"
#include "health/status_reply.h"

namespace kvorum::front {

class StatusExchange : public Exchange {
 public:
  void take_report(StatusReply&& reply) final {
    std::visit([this]<class T>(T& content) { std::get<T>(reports_) = std::move(content); },
               reply.content);
  }

  Step answered(std::vector<ReplyTree::Taken> replies) final {
    for (const auto& one : replies) {
      if (one.error) {
        return error_response(*one.error);
      }
    }
    return respond();
  }

 protected:
  // Called after all commands have succeeded.
  virtual HttpResponse respond() const = 0;

  const status::NodeStatus& node_status() const { return std::get<status::NodeStatus>(reports_); }
  const status::Info& info() const { return std::get<status::Info>(reports_); }
  const status::Readiness& readiness() const { return std::get<status::Readiness>(reports_); }

 private:
  std::tuple<status::NodeStatus, status::Info, status::Readiness> reports_;
};

}  // namespace kvorum::front
