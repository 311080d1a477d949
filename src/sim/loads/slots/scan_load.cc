#include "sim/loads/slots/scan_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "sim/drills/slot_drill.h"
#include "sim/engine/errors.h"
#include "sim/invariants/census.h"
#include "sim/loads/cluster/cluster_request.h"
#include "sim/loads/cluster/slot_map.h"
#include "sim/loads/ordered/request.h"

namespace kvorum::sim {
namespace {

constexpr Duration kScanPause = 200ms;  // mean
constexpr Duration kScanWriteTimeout = 200ms;
constexpr Duration kScanProgressTimeout = 30s;

// A recovery can undo a flush, and the other checks do not expect further keys and messages.
void exclude_scan_clients(Options& options) {
  if (options.lose_majority_ms > 0 || options.eviction > 0 || options.tenants != 0 ||
      options.liveness != 0 || options.heal_history != 0 || ordered_partitions(options) == 0) {
    options.scan_clients = 0;
  }
}

}  // namespace

void ScanLoad::start() {
  tags_ = cluster_list_keys(ordered_partitions(options_));
  flushes_ = options_.clients == 0 && may_flush(options_);
  for (const auto& [id, server] : cluster_.servers()) {
    for (std::int64_t i = 0; i < options_.scan_clients; ++i) {
      step(clients_.emplace_back(
          Client{id, chance_of(options_.seed, "scan client", clients_.size())}));
    }
  }
}

void ScanLoad::resume() {
  stopping_ = false;
  flushes_ = true;
  for (auto& client : clients_) {
    clients_.next(client);
  }
}

bool ScanLoad::idle() const {
  return clients_.empty() || cluster_.now() >= Instant(1ms * options_.faults_end_ms);
}

std::string ScanLoad::unfinished() const {
  const auto client = std::ranges::find_if(
      clients_, [this](const Client& one) { return clients_.is_running(one); });
  return client == clients_.end()
             ? ""
             : fmt::format("node {} does not answer {}", client->node.value(), client->command);
}

NodeId ScanLoad::leader_of(const std::string& key) const {
  return cluster_.leader(partition_in_main(options_, key)).value_or(NodeId(1));
}

void ScanLoad::step(Client& client) {
  if (caller_.is_open(client.conn) && client.error.empty() && !client.random.chance(1, 20)) {
    return write_keys(client);
  }
  client.command = "CLUSTER SLOTS";
  if (!caller_.is_open(client.conn) || client.random.chance(1, 3)) {
    return connect(client);
  }
  caller_.send(client.conn, {"CLUSTER", "SLOTS"}, Caller::kNoTimeout,
               [this, &client](const wire::Reply& reply) { on_map(client, reply); });
}

// Like many libraries, it loads the map on another connection.
void ScanLoad::connect(Client& client) {
  const auto load_map = [this, &client](const Caller::Args&, const wire::Reply&) {
    caller_.call({client.node}, {"CLUSTER", "SLOTS"},
                 [this, &client](const wire::Reply& map) { on_map(client, map); });
  };
  const Caller::Args first{client.random.chance(1, 2) ? "READONLY" : "PING"};
  clients_.connect(client, {first}, Caller::kNoTimeout, load_map);
}

void ScanLoad::on_map(Client& client, const wire::Reply& reply) {
  const auto map = SlotMap::parse(reply, options_.nodes);
  if (!map) {
    return end_command(client, reply.is_error() ? reply.text : map.error().detail);
  }
  client.master = map->master_of(client.node);
  client.tags = tags_;
  std::erase_if(client.tags,
                [&](const std::string& tag) { return map->owner(slot_of(tag)) != client.master; });
  end_command(client, client.tags.empty() ? "the node is not in its own map" : "");
}

void ScanLoad::write_keys(Client& client) {
  constexpr std::array kNames = {"SCAN", "SCAN", "KEYS", "DBSIZE", "FLUSHDB", "FLUSHALL"};
  const bool flushes = flushes_ && client.master == client.node;
  client.command = kNames.at(client.random.below(kNames.size() - (flushes ? 0 : 2)));
  const auto& tags = client.command == "DBSIZE" ? client.tags : tags_;
  client.uncovered.clear();
  client.open_calls = tags.size();
  for (const auto& tag : tags) {
    const auto key = fmt::format("{}scanned{}", tag, next_key_++);
    const auto on_written = [this, &client, key](const wire::Reply& reply) {
      if (!reply.is_error()) {
        client.uncovered.insert(key);
      }
      if (--client.open_calls == 0) {
        send_command(client);
      }
    };
    caller_.call({leader_of(key)}, {"SET", key, "1"}, on_written, kScanWriteTimeout);
  }
}

void ScanLoad::send_command(Client& client) {
  client.is_outdated = std::ranges::any_of(
      client.tags, [&](const std::string& tag) { return leader_of(tag) != client.master; });
  send(client, client.command == "SCAN"   ? Caller::Args{"SCAN", "0", "COUNT", "1"}
               : client.command == "KEYS" ? Caller::Args{"KEYS", "*"}
                                          : Caller::Args{client.command});
}

void ScanLoad::send(Client& client, const Caller::Args& args) {
  caller_.send(client.conn, args, Caller::kNoTimeout,
               [this, &client](const wire::Reply& reply) { on_reply(client, reply); });
}

void ScanLoad::on_reply(Client& client, const wire::Reply& reply) {
  const bool is_scan = client.command == "SCAN";
  const bool is_count = client.command == "DBSIZE";
  const auto* kind = client.command.starts_with("FLUSH") ? "flushes"
                     : is_count                          ? "counts"
                                                         : "scans";
  if (std::exchange(client.is_outdated, false) && !is_unavailable(reply)) {
    ++counts_[fmt::format("outdated {} {}", kind, reply.is_error() ? "refused" : "served")];
  }
  if (reply.is_error()) {
    return end_command(client, reply.text);
  }
  for (const auto& key : (is_scan ? reply.elements.at(1) : reply).elements) {
    client.uncovered.erase(key.text);
  }
  if (is_scan && reply.elements[0].text != "0") {
    return cluster_.events().after(draw_exponential(client.random, kBackOff),
                                   [this, &client, cursor = reply.elements[0].text] {
                                     send(client, {"SCAN", cursor, "COUNT", "50"});
                                   });
  }
  ++counts_[fmt::format("{} at {}", kind, client.master == client.node ? "masters" : "replicas")];
  served_.insert(&client);
  require_at_most(client, is_count ? reply.integer : 0);
  end_command(client, "");
}

// Fails the run if more of the uncovered keys exist. Another client may have flushed them.
void ScanLoad::require_at_most(const Client& client, std::int64_t existing) {
  if (std::cmp_less_equal(client.uncovered.size(), existing)) {
    return;
  }
  const auto allowed = std::make_shared<std::int64_t>(existing);
  for (const auto& key : client.uncovered) {
    const auto why =
        fmt::format("{} at node {} missed {}", client.command, client.node.value(), key);
    caller_.call({leader_of(key)}, {"EXISTS", key}, [this, allowed, why](const wire::Reply& reply) {
      counts_["flushed keys checked"] += reply.is_error() ? 0 : 1;
      *allowed -= reply.integer;
      if (*allowed < 0) {
        cluster_.fail(Failure::kSafety, "a node covers its slots, or says so", why);
      }
    });
  }
}

void ScanLoad::end_command(Client& client, const std::string& error) {
  client.error = error;
  clients_.wait(client, draw_exponential(client.random, kScanPause));
}

void ScanLoad::await_progress() {
  served_.clear();
  for (const auto& client : clients_) {
    if (cluster_.running(client.node) &&
        !caller_.run_until(kScanProgressTimeout, [&] { return served_.contains(&client); })) {
      cluster_.fail(Failure::kLiveness, "not converged",
                    fmt::format("without faults, {} fails at node {}: {}", client.command,
                                client.node.value(), client.error));
    }
  }
}

void ScanLoad::check() {
  if (!clients_.empty()) {
    require_at_rest(caller_, "replicas answer for their masters",
                    [this] { return compare_replicas(); });
    require_at_rest(caller_, "a scan for a hash tag covers the same slots",
                    [this] { return compare_tagged_scans(); });
  }
}

std::string ScanLoad::compare_tagged_scans() {
  const auto& tag = tags_.back();
  caller_.await({leader_of(tag)}, {"SET", tag + "tagged", "1"});
  for (const auto node : cluster_.nodes_in_service()) {
    bool is_found = false;
    std::string cursor = "0";
    do {
      const auto page = caller_.await({node}, {"SCAN", cursor, "MATCH", tag + "tag*"});
      if (page.is_error()) {
        return page.text;
      }
      cursor = page.elements.at(0).text;
      is_found |= !page.elements.at(1).elements.empty();
    } while (cursor != "0");
    if (is_found == caller_.await({node}, {"KEYS", "*tagged"}).elements.empty()) {
      return fmt::format("at node {}, only {} finds the key", node.value(),
                         is_found ? "SCAN" : "KEYS");
    }
  }
  return {};
}

// Clients take the map from any node, so all maps must agree.
std::string ScanLoad::compare_replicas() {
  std::map<NodeId, KeyCensus> keys;
  for (const auto node : cluster_.nodes_in_service()) {
    keys[node].add(caller_, {node});
  }
  for (const auto node : cluster_.nodes_in_service()) {
    const auto map = SlotMap::parse(caller_.await({node}, {"CLUSTER", "SLOTS"}), options_.nodes);
    if (!map) {
      return map.error().detail;
    }
    for (const auto& [replica, master] : map->replicas) {
      if (keys[replica] != keys[master]) {
        return fmt::format("node {} reports {}, and its master {} reports {}", replica.value(),
                           keys[replica].text(), master.value(), keys[master].text());
      }
    }
  }
  return {};
}

void ScanLoad::drill() { run_slot_drill(world_.caller(), *this, world_.load<ShardSubscribers>()); }

Options draw_slots_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "slot run"));
  options.clients = 0;
  options.keys = 1;
  options.scan_clients = draw.of({1, 2});
  options.cluster_clients = draw.maybe(15, {1});
  options.partitions = draw.of({1, 2, 3, 4, 12});
  options.placed = draw.maybe(50, {1, 2, 2});
  options.forwarding = options.placed != 0 ? 1 : 0;  // else lists would rule out flushes
  options.spares = draw.maybe(30, {1});
  options.nodes = options.spares + draw.of({3, 4, 5}) + options.forwarding;
  options.member_ms = options.spares > 0 ? 1'000 : 0;
  options.request_timeout_ms = 1'000;
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  options.slice_us = draw.of({10, 2000});
  options.vote_again_ms = 200;
  draw_faults(draw, options);
  options.stop_ms = draw.of({1'000, 3'000});
  options.late_table_ms = options.placed != 0 ? draw.maybe(30, {2'000}) : 0;
  options.faults_end_ms = 7'000;
  draw_memory(draw, options);
  return options;
}

const LoadType kScanLoad = {.exclude = exclude_scan_clients, .create = create_load<ScanLoad>};

}  // namespace kvorum::sim
