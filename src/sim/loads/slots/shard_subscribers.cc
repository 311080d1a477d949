#include "sim/loads/slots/shard_subscribers.h"

#include <fmt/format.h>

#include <utility>

#include "sim/invariants/census.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {
namespace {

constexpr Duration kNodeTableInterval = 100ms;
constexpr Duration kShardDeliveryTime = 500ms;
constexpr const char* kShardInvariant = "shard subscriptions follow their slots";
constexpr const char* kNodeTableInvariant = "the slot map signals its changes";

}  // namespace

void ShardSubscribers::start() {
  if (options_.scan_clients == 0) {
    return;
  }
  channels_ = cluster_list_keys(ordered_partitions(options_));
  for (const auto& [id, server] : cluster_.servers()) {
    subscribers_.push_back({id});
  }
  tick();
}

void ShardSubscribers::on_iteration(const Server&) {
  const auto& members = cluster_.members();
  for (const auto& subscriber : subscribers_) {
    const auto* member = members.find(subscriber.node);
    if (member != nullptr ? member->state != MemberState::kActive
                          : members.is_removed(subscriber.node)) {
      inactive_.insert(subscriber.node);
    }
  }
}

void ShardSubscribers::tick() {
  cluster_.events().after(kNodeTableInterval, [this] { tick(); });
  if (is_paused_) {
    return;
  }
  for (auto& subscriber : subscribers_) {
    if (!subscriber.is_waiting && cluster_.running(subscriber.node)) {
      poll(subscriber);
    }
  }
  if (!stopping_) {
    publish(channels_[next_message_ % channels_.size()]);
  }
}

void ShardSubscribers::poll(Subscriber& subscriber) {
  if (!caller_.is_open(subscriber.conn)) {
    subscriber = {subscriber.node};
    subscriber.conn = caller_.open(subscriber.node, [this, &subscriber](const wire::Reply& push) {
      on_push(subscriber, push);
    });
    caller_.send(subscriber.conn, {"HELLO", "3"}, Caller::kNoTimeout, [](const wire::Reply&) {});
    if (subscriber.node != NodeId(2)) {  // that one is disconnected when a slot moves
      caller_.send(subscriber.conn, {"CLIENT", "SETINFO", "LIB-NAME", "node-redis"},
                   Caller::kNoTimeout, [](const wire::Reply&) {});
    }
  }
  for (const auto& channel : channels_) {
    if (subscriber.table.owns(subscriber.node, slot_of(channel)) &&
        !subscriber.channels.contains(channel)) {
      caller_.send(subscriber.conn, {"SSUBSCRIBE", channel}, Caller::kNoTimeout,
                   [&subscriber, channel](const wire::Reply& reply) {
                     if (!reply.is_error()) {
                       subscriber.channels.insert(channel);
                     }
                   });
    }
  }
  subscriber.is_waiting = true;
  caller_.send(subscriber.conn, {"CLUSTER", "NODES"}, Caller::kNoTimeout,
               [this, &subscriber](const wire::Reply& reply) { on_table(subscriber, reply); });
}

void ShardSubscribers::on_table(Subscriber& subscriber, const wire::Reply& reply) {
  subscriber.is_waiting = false;
  if (reply.is_error()) {
    return;
  }
  auto table = NodeTable::parse(reply.text);
  const auto why = table ? table->check_change(subscriber.table, inactive_) : table.error().detail;
  if (!why.empty()) {
    return cluster_.fail(Failure::kSafety, kNodeTableInvariant,
                         fmt::format("at node {}, {}", subscriber.node.value(), why));
  }
  for (const auto& [node, row] : table->rows) {
    counts_["epochs raised"] += table->has_gained_slots(node, subscriber.table) ? 1 : 0;
    counts_["failed members listed"] += row.has_failed ? 1 : 0;
  }
  for (const auto& channel : subscriber.channels) {
    if (table->owns(subscriber.node, slot_of(channel))) {
      subscriber.at_master.insert(channel);
    }
  }
  subscriber.table = std::move(*table);
}

void ShardSubscribers::on_push(Subscriber& subscriber, const wire::Reply& push) {
  const auto& kind = push.elements.at(0).text;
  const auto& channel = push.elements.at(1).text;
  bool is_expected = subscriber.channels.contains(channel);
  if (kind == "sunsubscribe") {
    ++counts_["shard subscriptions ended"];
    subscriber.channels.erase(channel);
    subscriber.at_master.erase(channel);
    is_expected &= std::cmp_equal(push.elements.at(2).integer, subscriber.channels.size());
  } else {
    ++counts_["shard messages"];
    is_expected &=
        kind == "smessage" && subscriber.received.insert(push.elements.at(2).text).second;
  }
  if (!is_expected) {
    cluster_.fail(Failure::kSafety, kShardInvariant,
                  fmt::format("node {} sent an unexpected {} for {}", subscriber.node.value(), kind,
                              channel));
  }
}

NodeId ShardSubscribers::leader_of(const std::string& channel) const {
  return cluster_.leader(partition_in_main(options_, channel)).value_or(NodeId(1));
}

std::string ShardSubscribers::publish(const std::string& channel) {
  auto message = fmt::to_string(next_message_++);
  caller_.call({leader_of(channel)}, {"SPUBLISH", channel, message}, [](const wire::Reply&) {});
  return message;
}

void ShardSubscribers::check() {
  if (subscribers_.empty()) {
    return;
  }
  await_fail_flags();
  await_delivery();
  is_paused_ = true;
  for (auto& subscriber : subscribers_) {
    caller_.close(subscriber.conn);
    subscriber = {subscriber.node};
  }
}

void ShardSubscribers::await_fail_flags() {
  require_at_rest(caller_, kNodeTableInvariant, [this] { return compare_fail_flags(); });
}

std::string ShardSubscribers::compare_fail_flags() const {
  for (const auto& subscriber : subscribers_) {
    if (!cluster_.running(subscriber.node)) {
      continue;
    }
    const auto& rows = subscriber.table.rows;
    for (const auto node : cluster_.nodes_in_service()) {
      if (!rows.contains(node) || rows.at(node).has_failed == cluster_.running(node)) {
        return fmt::format("node {} does not list node {} as {}", subscriber.node.value(),
                           node.value(), cluster_.running(node) ? "running" : "failed");
      }
    }
  }
  return {};
}

void ShardSubscribers::await_delivery() {
  require_at_rest(caller_, kShardInvariant, [this] { return try_delivery(); });
}

std::string ShardSubscribers::try_delivery() {
  std::map<std::string, std::string> messages;
  for (const auto& channel : channels_) {
    messages[channel] = publish(channel);
  }
  caller_.run_for(kShardDeliveryTime);
  for (const auto& [channel, message] : messages) {
    for (const auto& subscriber : subscribers_) {
      const auto node = subscriber.node;
      const bool is_master = node == leader_of(channel);
      if (is_master && !subscriber.received.contains(message)) {
        return fmt::format("the subscriber of {} at node {} gets nothing", channel, node.value());
      }
      if (cluster_.running(node) && subscriber.at_master.contains(channel) &&
          !subscriber.table.covers(node, slot_of(channel))) {
        return fmt::format("node {} has lost {}, and keeps its subscriber", node.value(), channel);
      }
    }
  }
  return {};
}

const LoadType kShardSubscribers = {.create = create_load<ShardSubscribers>};

}  // namespace kvorum::sim
