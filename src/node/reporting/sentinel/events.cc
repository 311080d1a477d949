#include "node/reporting/sentinel/events.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <utility>
#include <vector>

#include "kv/base/glob.h"
#include "node/base/session/handlers.h"

namespace kvorum::node {
namespace {

std::string event_address(const ClientView& view, NodeId node) {
  const auto address = view.address(node);
  return fmt::format("{} {}", address.host, address.client_port);
}

}  // namespace

std::string sentinel_id(ClusterId cluster, NodeId node) {
  return fmt::format("{:016x}{:024x}", cluster.value(), node.value());
}

void SentinelEvents::subscribe(ConnId conn, bool patterns, Args names) {
  auto changed =
      is_subscriber(conn) ? subscribers_.at(conn) : Subscriber{{}, {}, runtime_.now().mono};
  std::vector<std::size_t> counts;
  for (const auto name : names) {
    (patterns ? changed.patterns : changed.channels).emplace(name);
    if (name.size() > kMaxNameBytes || changed.count() > kMaxSubscriptions) {
      return refuse(sessions_.connections().reply(conn),
                    fmt::format("the Sentinel port allows {} subscriptions of up to {} bytes each",
                                kMaxSubscriptions, kMaxNameBytes));
    }
    counts.push_back(changed.count());
  }
  subscribers_[conn] = std::move(changed);
  update_charge(conn);
  for (std::size_t i = 0; i < names.size(); ++i) {
    confirm(conn, patterns ? "psubscribe" : "subscribe", names[i], counts[i]);
  }
  sessions_.connections().omit_reply(conn);
}

void SentinelEvents::unsubscribe(ConnId conn, bool patterns, Args names) {
  const ByteView action = patterns ? "punsubscribe" : "unsubscribe";
  auto& subscriber = subscribers_[conn];
  auto& current = patterns ? subscriber.patterns : subscriber.channels;
  const auto removed = names.empty() ? std::vector<Bytes>(current.begin(), current.end())
                                     : std::vector<Bytes>(names.begin(), names.end());
  for (const auto& name : removed) {
    current.erase(name);
    confirm(conn, action, name, subscriber.count());
  }
  if (removed.empty()) {
    confirm(conn, action, std::nullopt, subscriber.count());
  }
  subscriber.count() == 0 ? on_disconnect(conn) : update_charge(conn);
  sessions_.connections().omit_reply(conn);
}

void SentinelEvents::update_charge(ConnId conn) {
  const auto& subscriber = subscribers_.at(conn);
  auto bytes = kTreeNodeBytes<Subscriber>;
  for (const auto* names : {&subscriber.channels, &subscriber.patterns}) {
    for (const auto& name : *names) {
      bytes += kTreeNodeBytes<Bytes> + string_bytes(name.size());
    }
  }
  charges_[conn] = {*sessions_.at(conn).account, MemoryKind::kSubscriptions, bytes};
}

void SentinelEvents::announce_changes() {
  const auto current = primary_.node();
  if (!current) {
    return;
  }
  const auto previous = announced_primary_ ? announced_primary_ : current;
  announced_primary_ = previous;
  for (const auto node : membership_.nodes()) {
    announce_node(node);
  }
  announce_others();
  if (previous == current) {
    return announce_switches();
  }
  announced_primary_ = current;
  begin_switch(runtime_.options().sentinel_name, previous);
}

void SentinelEvents::announce_others() {
  if (announced_others_ == primary_.others()) {
    return;
  }
  for (const auto& [name, previous] : std::exchange(announced_others_, primary_.others())) {
    if (const auto current = primary_.node(name); current && current != previous) {
      begin_switch(name, previous);
    }
  }
}

void SentinelEvents::begin_switch(const Bytes& name, NodeId from) {
  if (announced_[from].down) {
    publish("+odown", instance(from, name, from));
  }
  publish("+new-epoch", [this](const ClientView&) { return std::to_string(primary_.epoch()); });
  publish("+failover-end", instance(from, name, from));
  pending_switches_.try_emplace(name, Switch{from, {}}).first->second.at = runtime_.now().mono;
  // node-redis reacts to this event, and not to +switch-master.
  auto replicas = primary_.replicas(name);
  if (replicas.empty()) {
    replicas.push_back(from);
  }
  for (const auto node : replicas) {
    publish("+slave", instance(node, name, primary_.node(name)));
  }
}

// Waits until the lookups that were held during the failover have been answered. ioredis with
// failoverDetector closes for good if this event arrives during its lookup.
void SentinelEvents::announce_switches() {
  const auto is_due = [this](const auto& pending) {
    return runtime_.now().mono >= pending.second.at + 3 * monitor_.interval();
  };
  for (const auto& pending : pending_switches_) {
    const auto to = primary_.node(pending.first);
    const auto text = [&](const ClientView& view) {
      return fmt::format("{} {} {}", pending.first, event_address(view, pending.second.from),
                         event_address(view, to));
    };
    if (to && is_due(pending)) {
      publish("+switch-master", text, pending.second.at);
    }
  }
  std::erase_if(pending_switches_, is_due);
}

// Clients such as Lettuce ignore the events of other master names, so each name gets its own.
void SentinelEvents::announce_node(NodeId node) {
  const auto& options = runtime_.options();
  auto& announced = announced_[node];
  const bool down = monitor_.health(node) >= NodeHealth::kUnavailable;
  if (std::exchange(announced.down, down) != down) {
    const ByteView channel = down ? "+sdown" : "-sdown";
    publish(channel, instance(node));
    for (const auto& [name, primary] : announced_others_) {
      if (primary_.has_name(name) && (node == primary || node == primary_.node(name) ||
                                      std::ranges::contains(primary_.replicas(name), node))) {
        publish(channel, instance(node, name, primary));
      }
    }
  }
  const auto address = ClientView(membership_, monitor_, {}).address(node);
  if (std::exchange(announced.address, address) == address || address.sentinel_port == 0 ||
      node == options.self) {
    return;
  }
  for (const auto name : primary_.names()) {
    if (const auto primary = primary_.node(name)) {
      publish("+sentinel", [&](const ClientView& view) {
        return fmt::format("sentinel {} {} {} @ {} {}", sentinel_id(options.cluster, node),
                           view.address(node).host, address.sentinel_port, name,
                           event_address(view, primary));
      });
    }
  }
}

void SentinelEvents::confirm(ConnId conn, ByteView action, std::optional<ByteView> name,
                             std::size_t count) {
  if (auto* out = sessions_.connections().push(conn, 3)) {
    out->bulk(action);
    name ? out->bulk(*name) : out->nil();
    out->integer(static_cast<std::int64_t>(count));
  }
}

// No reply on this port is written in parts, so a message never has to wait.
void SentinelEvents::publish(ByteView channel, const EventText& text, Instant happened) {
  const auto send = [this](ConnId conn, std::initializer_list<ByteView> elements) {
    if (auto* out = sessions_.connections().push(conn, elements.size())) {
      for (const auto element : elements) {
        out->bulk(element);
      }
    }
  };
  for (const auto& [conn, subscriber] : subscribers_) {
    if (subscriber.since > happened) {
      continue;
    }
    const auto message =
        text({membership_, monitor_, sessions_.connections().socket(conn).local_address});
    if (subscriber.channels.contains(Bytes(channel))) {
      send(conn, {"message", channel, message});
    }
    for (const auto& pattern : subscriber.patterns) {
      if (kv::Glob(pattern).matches(channel)) {
        send(conn, {"pmessage", pattern, channel, message});
      }
    }
  }
}

SentinelEvents::EventText SentinelEvents::instance(NodeId node) const {
  return instance(node, runtime_.options().sentinel_name, announced_primary_);
}

SentinelEvents::EventText SentinelEvents::instance(NodeId node, ByteView name, NodeId primary) {
  return [=](const ClientView& view) {
    return node == primary
               ? fmt::format("master {} {}", name, event_address(view, node))
               : fmt::format("slave {} {} @ {} {}", view.address(node).client_text(),
                             event_address(view, node), name, event_address(view, primary));
  };
}

}  // namespace kvorum::node
