#include "lab/applications/application_client.h"

#include <fmt/format.h>

#include <utility>

namespace kvorum::lab {

std::optional<Step> ApplicationClient::next(const HistoryRecord& last) {
  if (const auto on_reply = std::exchange(on_reply_, nullptr)) {
    on_reply(last);
  }
  if (queue_.empty()) {
    if (round_ == setup_.load.operations) {
      return std::nullopt;
    }
    if (round_++ > 0 && setup_.load.think.most > Duration()) {
      queue_.push_back({Sleep{setup_.load.think}, {}});
    }
    begin_round();
  }
  auto queued = std::move(queue_.front());
  queue_.pop_front();
  on_reply_ = std::move(queued.on_reply);
  return std::move(queued.step);
}

void ApplicationClient::send(HistoryOp op, Operation operation, OnReply on_reply) {
  operation.op = op;
  queue_.push_back({std::move(operation), std::move(on_reply)});
}

void ApplicationClient::get(std::string key, OnReply on_reply) {
  Operation operation;
  operation.key = std::move(key);
  send(HistoryOp::kGet, std::move(operation), std::move(on_reply));
}

void ApplicationClient::put(std::string key, std::string value, OnReply on_reply) {
  Operation operation;
  operation.key = std::move(key);
  operation.value = std::move(value);
  send(HistoryOp::kPut, std::move(operation), std::move(on_reply));
}

void ApplicationClient::increment(std::string key, std::int64_t by, OnReply on_reply) {
  Operation operation;
  operation.key = std::move(key);
  operation.by = by;
  send(HistoryOp::kIncr, std::move(operation), std::move(on_reply));
}

void ApplicationClient::compare_and_set(std::string key, std::string expect, std::string value,
                                        OnReply on_reply) {
  Operation operation;
  operation.key = std::move(key);
  operation.expect = std::move(expect);
  operation.value = std::move(value);
  send(HistoryOp::kCas, std::move(operation), std::move(on_reply));
}

void ApplicationClient::get_members(std::string key) {
  Operation operation;
  operation.key = std::move(key);
  operation.on_set = true;
  send(HistoryOp::kGet, std::move(operation), {});
}

void ApplicationClient::add_member(std::string key, std::string member) {
  Operation operation;
  operation.key = std::move(key);
  operation.value = std::move(member);
  operation.on_set = true;
  send(HistoryOp::kAppend, std::move(operation), {});
}

void ApplicationClient::move_to_next_node() {
  setup_.node = NodeId(setup_.node.value() % setup_.nodes + 1);
  queue_.push_back({Move{setup_.node}, {}});
}

std::string ApplicationClient::round_id() const {
  return fmt::format("{}.{}", setup_.number, round_);
}

bool ApplicationClient::is_own_round_id(const std::string& id) const {
  return id.starts_with(fmt::format("{}.", setup_.number));
}

}  // namespace kvorum::lab
