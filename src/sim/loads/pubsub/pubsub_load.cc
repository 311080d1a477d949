#include "sim/loads/pubsub/pubsub_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "sim/loads/cache/cache_load.h"
#include "sim/loads/cluster/slot_map.h"
#include "sim/loads/membership/operator.h"

namespace kvorum::sim {
namespace {

constexpr std::uint32_t kPublishers = 2;
constexpr Duration kPubSubPause = 100ms;  // mean
constexpr const char* kCachedKey = "cached";
constexpr std::uint64_t kIncrementsPerCounter = 2;

void draw_subscribers(Options& options) {
  options.subscribers = Draw(chance_of(options.seed, "pub/sub")).maybe(15, {2, 5});
}

void exclude_subscribers(Options& options) {
  options.subscribers =
      options.lose_majority_ms > 0 || evicts_any_key(options) ? 0 : options.subscribers;
}

}  // namespace

void PubSubLoad::start() {
  const auto count = options_.subscribers == 0 ? 0 : kPublishers + bound_of(options_.subscribers);
  for (std::uint32_t i = 0; i < count; ++i) {
    act(clients_.emplace_back(
        Client{i < kPublishers, chance_of(options_.seed, "pub/sub client", i)}));
  }
}

void PubSubLoad::act(Client& client) {
  clients_.wait(client, 1ms + draw_exponential(client.random, kPubSubPause));
  const auto& conn = client.conn;
  if (!caller_.is_open(conn.id)) {
    check_disconnection(conn);
    const NodeId node(1 +
                      static_cast<std::uint32_t>(client.random.below(bound_of(options_.nodes))));
    return stopping_ ? void() : connect(client, node);
  }
  const bool is_cached = conn.cached.contains(current_counter());
  if (const auto id = cluster_.partition_of("main", current_counter());
      is_cached && cluster_.placement(id) != nullptr && !cluster_.votes(conn.node, id)) {
    ++remote_hits_;
  }
  if (conn.awaited > 0 || stopping_ || is_cached) {
    return cluster_.request(conn.id, {});  // like TCP keepalive
  }
  client.publishes ? publish(client) : read_counter(client);
}

std::string PubSubLoad::current_counter() const {
  return options_.forwarding == 0
             ? kCachedKey
             : fmt::format("{}{}", kCachedKey, increments_ / kIncrementsPerCounter);
}

void PubSubLoad::read_counter(Client& client) {
  const auto key = client.conn.key = current_counter();
  if (options_.forwarding != 0 && client.random.chance(1, 8)) {
    ++increments_;
    return send(client, {{"MULTI"}, {"GET", key}, {"INCR", key}, {"EXEC"}});
  }
  send(client, {{"GET", key}});
}

void PubSubLoad::on_incremented(const std::string& key, std::int64_t value) {
  counters_[key] = std::max(counters_[key], value);
}

void PubSubLoad::connect(Client& client, NodeId node) {
  auto& random = client.random;
  client.conn = {};
  client.conn.node = node;
  client.conn.id =
      caller_.open(node, [this, &client](const wire::Reply& push) { on_push(client.conn, push); });
  last_conn_ = std::max(last_conn_, client.conn.id);
  if (client.conn.id != 0 && !client.publishes) {
    redirects_clients(options_) ? send(client, {{"READONLY"}}) : void();
    send(client,
         {{"HELLO", "3"},
          random.chance(1, 2) ? Args{"CLIENT", "TRACKING", "ON"}
                              : Args{"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", kCachedKey},
          random.chance(1, 2) ? Args{"SUBSCRIBE", "news"} : Args{"PSUBSCRIBE", "n*s"}});
  }
}

void PubSubLoad::publish(Client& client) {
  const auto form = client.random.below(5);
  if (form == 0) {
    client.conn.key = current_counter();
    ++increments_;
    return send(client, {{"INCR", client.conn.key}});
  }
  const auto text = fmt::to_string(messages_.size());
  const auto key = fmt::format("route{}", client.random.below(4));  // selects the partition
  client.conn.message = messages_.size();
  messages_.push_back({client.conn.id, form <= 2});
  if (auto& message = messages_.back(); message.logged && options_.placed != 0) {
    message.placed_in = partition_in_main(options_, key);
    message.follows = last_acknowledged_[*message.placed_in];
  }
  if (form == 1) {
    send(client, {{"MULTI"}, {"DEL", key}, {"PUBLISH", "news", text}, {"EXEC"}});
  } else if (form == 2) {
    send(client, {{"EVAL", "return redis.call('PUBLISH', 'news', ARGV[1])", "1", key, text}});
  } else if (form == 3) {  // the message may join the write in the log
    send(client, {{"DEL", key}, {"PING"}, {"PUBLISH", "news", text}});
  } else {
    send(client, {{"PUBLISH", "news", text}});
  }
}

void PubSubLoad::send(Client& client, const std::vector<Args>& commands) {
  client.conn.awaited += commands.size();
  caller_.send_all(client.conn.id, commands, Caller::kNoTimeout,
                   [this, &client](const wire::Reply& reply) {
                     --client.conn.awaited;
                     if (!client.publishes) {
                       on_subscriber_reply(client.conn, reply);
                     } else if (client.conn.awaited == 0 && caller_.is_open(client.conn.id)) {
                       on_published(client.conn, reply);
                       const auto owner = redirect_target(reply.text, options_.nodes);
                       if (owner && client.random.chance(1, 2)) {
                         caller_.close(client.conn.id);
                         connect(client, *owner);
                       } else if (!stopping_ && client.random.chance(1, 2)) {
                         publish(client);
                       }
                     }
                   });
}

void PubSubLoad::on_published(Connection& conn, const wire::Reply& reply) {
  const auto number = std::exchange(conn.message, std::nullopt);
  if (!number) {
    return on_incremented(conn.key, reply.integer);
  }
  const auto& result = reply.elements.empty() ? reply : reply.elements.back();
  messages_[*number].acknowledged = !result.is_error();
  messages_[*number].later_conns = result.is_error() ? UINT64_MAX : last_conn_ + 1;
  messages_[*number].refused = result.is_error() && !result.text.starts_with("UNKNOWN");
  if (const auto partition = messages_[*number].placed_in; partition && !result.is_error()) {
    last_acknowledged_[*partition] = number;
  }
  check_refused(*number);
}

void PubSubLoad::on_push(Connection& conn, const wire::Reply& push) {
  if (push.elements.at(0).text == "invalidate") {
    const auto& keys = push.elements.at(1);
    for (const auto& key : keys.elements) {
      conn.cached.erase(key.text);
    }
    return keys.is_nil() ? conn.cached.clear() : void();
  }
  const auto number = parse_number<std::size_t>(push.elements.back().text).value_or(SIZE_MAX);
  if (number >= messages_.size() || !conn.first) {
    return fail("a client got a message that it should not get");
  }
  if (const auto earlier = messages_[number].follows;
      earlier >= conn.first && !conn.received.contains(*earlier)) {
    return fail(fmt::format("a subscriber got message {} without {} of the same partition", number,
                            *earlier));
  }
  if (conn.id >= messages_[number].later_conns && !messages_[number].placed_in) {
    return fail(fmt::format("a subscriber got message {} from before its SUBSCRIBE", number));
  }
  if (!conn.received.emplace(number, ++delivered_).second) {
    return fail(fmt::format("a subscriber got message {} twice", number));
  }
  messages_[number].delivered = true;
  check_refused(number);
}

void PubSubLoad::on_subscriber_reply(Connection& conn, const wire::Reply& reply) {
  if (reply.type == wire::Reply::Type::kPush) {
    conn.first = messages_.size();
  } else if (conn.first && conn.awaited == 0 && !reply.is_error()) {
    const auto& value = reply.elements.empty() ? reply : reply.elements.front();
    if (!value.is_error()) {
      conn.cached[conn.key] = parse_number<std::int64_t>(value.text).value_or(0);
    }
    if (!reply.elements.empty()) {
      on_incremented(conn.key, reply.elements.back().integer);
    }
  } else if (!conn.first && reply.is_error()) {
    caller_.close(conn.id);
  }
}

void PubSubLoad::check_refused(std::size_t number) {
  if (messages_[number].refused && messages_[number].delivered) {
    fail(fmt::format("message {} was refused and delivered", number));
  }
}

void PubSubLoad::check_disconnection(const Connection& conn) {
  if (options_.steady_subscribers == 0 || !conn.first || stopping_) {
    return;
  }
  const auto& changes = world_.load<Operator>().counts();
  if (!changes.contains("members destroyed") &&
      !changes.contains("members destroyed during a removal") &&
      has_node(cluster_.members().in_state(MemberState::kActive), conn.node)) {
    fail(fmt::format("node {} disconnected a subscriber although no node has failed",
                     conn.node.value()));
  }
}

void PubSubLoad::report(Outcome& outcome) {
  outcome.counts["messages delivered"] = delivered_;
  if (options_.forwarding != 0) {
    outcome.counts["cache hits without a replica"] = remote_hits_;
  }
}

std::string PubSubLoad::unfinished() const {
  for (const auto& client : clients_) {
    if (auto lack = lack_of(client.conn); !lack.empty() && caller_.is_open(client.conn.id)) {
      return lack;
    }
  }
  return {};
}

std::string PubSubLoad::lack_of(const Connection& conn) const {
  if (conn.awaited > 0) {
    return fmt::format("pub/sub client {} still waits for a reply from node {}", conn.id,
                       conn.node.value());
  }
  for (const auto& [key, value] : conn.cached) {
    if (const auto last = counters_.find(key); last != counters_.end() && value < last->second) {
      return fmt::format("a client still caches {} after {} was written", value, last->second);
    }
  }
  std::map<std::uint64_t, std::size_t> last_arrival;  // by publisher
  for (auto number = conn.first.value_or(SIZE_MAX); number < messages_.size(); ++number) {
    const auto& message = messages_[number];
    // Only the publisher's node knows that it has given up on a peer, and it may have crashed.
    const bool alive = caller_.is_open(message.conn);
    if (!message.acknowledged || (!alive && !message.logged)) {
      continue;
    }
    const auto found = conn.received.find(number);
    if (found == conn.received.end()) {
      return fmt::format("a subscriber lacks message {} and is still connected", number);
    }
    if (alive && last_arrival[message.conn] > found->second) {
      return fmt::format("message {} overtook an earlier one of its publisher", number);
    }
    if (!message.placed_in) {
      last_arrival[message.conn] = found->second;
    }
  }
  return {};
}

const LoadType kPubSubLoad = {
    .draw = draw_subscribers, .exclude = exclude_subscribers, .create = create_load<PubSubLoad>};

}  // namespace kvorum::sim
