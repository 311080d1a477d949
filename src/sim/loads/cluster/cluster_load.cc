#include "sim/loads/cluster/cluster_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/shown_text.h"
#include "sim/engine/errors.h"
#include "sim/loads/cache/cache_load.h"
#include "sim/loads/cluster/slot_map.h"

namespace kvorum::sim {
namespace {

constexpr int kPipelinesPerClient = 30;
constexpr int kPipelineAttempts = 8;
constexpr Duration kPipelinePause = 100ms;        // mean
constexpr Duration kPlacedPipelinePause = 250ms;  // these clients run until the faults end
constexpr std::array<std::uint64_t, 4> kMaxPipelineDepths = {2, 10, 40, 200};

// Lanes need a node that owns several partitions.
void draw_cluster_clients(Options& options) {
  Draw draw(chance_of(options.seed, "cluster clients"));
  options.cluster_clients = draw.maybe(20, {2, 3});
  if (options.cluster_clients > 0) {
    options.partitions = draw.of({options.partitions, 4, 8});
  }
}

void exclude_cluster_clients(Options& options) {
  if (evicts_any_key(options)) {
    options.cluster_clients = options.pipeline_clients = 0;
  } else if (redirects_clients(options)) {  // they replace the ordinary clients
    options.cluster_clients = std::max<std::int64_t>(options.cluster_clients, 1);
  }
}

}  // namespace

void ClusterLoad::start() {
  lists_ = cluster_list_keys(ordered_partitions(options_));
  for (std::uint64_t i = 0; i < bound_of(options_.cluster_clients) && !lists_.empty(); ++i) {
    step(clients_.emplace_back(Client{chance_of(options_.seed, "cluster client", i), i % 2 == 1}));
  }
  for (std::uint64_t i = 0; i < bound_of(options_.pipeline_clients) && !lists_.empty(); ++i) {
    step(clients_.emplace_back(
        Client{.random = chance_of(options_.seed, "pipeline client", i), .is_ordinary = true}));
  }
}

std::string ClusterLoad::unfinished() const {
  for (const auto& client : clients_) {
    if (!client.sent.empty()) {
      const auto& [node, requests] = *client.sent.begin();
      return fmt::format("node {} does not answer {} for {} in a pipeline", node.value(),
                         requests.front().commands.back().front(), requests.front().list);
    }
  }
  return {};
}

bool ClusterLoad::is_finished(const Client& client) const {
  return stopping_ || (client.pipelines == kPipelinesPerClient && !is_placed());
}

void ClusterLoad::step(Client& client) {
  ++client.pipelines;
  auto& random = client.random;
  if (client.once_id.empty()) {
    open_once_id(client);
  }
  if (random.chance(1, 10)) {
    disconnect(client);
  }
  const auto depth =
      1 + random.below(kMaxPipelineDepths.at(random.below(kMaxPipelineDepths.size())));
  begin_pipeline(client, depth, random.chance(1, 4));
}

void ClusterLoad::open_once_id(Client& client) {
  const auto id = fmt::to_string(next_once_id_++);
  std::set nodes{caller_.any_node(client.random)};
  if (is_placed() && !client.is_ordinary) {  // each master opens the id in its own partitions
    nodes.clear();
    for (const auto& [list, owner] : client.owners) {
      nodes.insert(owner);
    }
  }
  const auto missing = std::make_shared<std::size_t>(nodes.size());
  for (const auto node : nodes) {
    caller_of(client).call({node}, {"KV.ONCE", "OPEN", id},
                           [&client, id, missing](const wire::Reply& reply) {
                             if (!reply.is_error() && --*missing == 0) {
                               client.once_id = id;
                             }
                           });
  }
}

ClusterLoad::Kind ClusterLoad::any_kind(Client& client, const std::string& list,
                                        bool has_large_replies) const {
  constexpr std::array kCommon = {Kind::kPush,   Kind::kPush,        Kind::kPush,
                                  Kind::kScript, Kind::kTransaction, Kind::kOnce,
                                  Kind::kLength, Kind::kLength,      Kind::kLength};
  // These may wait for all lanes, so many of them would keep pipelines shallow.
  constexpr std::array kRare = {Kind::kEcho, Kind::kEcho, Kind::kCrossSlot,
                                Kind::kWatchedTransaction};
  auto& random = client.random;
  if (has_large_replies && random.chance(1, 4)) {
    return with_string_.contains(list) ? Kind::kLargeRead : Kind::kSetString;
  }
  const auto kind = random.chance(1, 30) ? kRare.at(random.below(kRare.size()))
                                         : kCommon.at(random.below(kCommon.size()));
  if (kind == Kind::kScript && !client.is_ordinary && options_.scan_clients > 0 &&
      random.chance(1, 4)) {
    return Kind::kKeylessScript;
  }
  const bool is_impossible = (kind == Kind::kOnce && client.once_id.empty()) ||
                             (kind == Kind::kCrossSlot && lists_.size() == 1);
  return is_impossible ? Kind::kPush : kind;
}

void ClusterLoad::begin_pipeline(Client& client, std::uint64_t depth, bool has_large_replies) {
  const auto answered_below = client.sequence + 1;
  std::size_t partition = 0;
  for (std::uint64_t i = 0; i < depth; ++i) {
    // On the ordinary port, a change of partition waits for the earlier requests.
    if (!client.is_ordinary || i == 0 || client.random.chance(1, 10)) {
      partition = client.random.below(lists_.size());
    }
    auto& request = client.unsent.emplace_back();
    request.id = fmt::to_string(next_id_++);
    request.list = lists_[partition];
    request.kind = any_kind(client, request.list, has_large_replies);
    request.generate(client.random, lists_[(partition + 1) % lists_.size()]);
    if (request.kind == Kind::kOnce) {
      auto& args = request.commands.back();
      args.insert(args.begin(), {"KV.ONCE", client.once_id,
                                 fmt::format("{}:{}", ++client.sequence, answered_below)});
    }
  }
  client.attempts = 0;
  client.error.clear();
  clients_.resume(client);
  refresh_map(client);
}

void ClusterLoad::refresh_map(Client& client) {
  if (!client.needs_map || client.is_ordinary) {
    return send(client);
  }
  const auto node = caller_.any_node(client.random);
  caller_.call({node}, {"CLUSTER", "SLOTS"}, [this, &client, node](const wire::Reply& reply) {
    if (const auto map = SlotMap::parse(reply, options_.nodes)) {
      ++counts_["slot maps"];
      client.needs_map = false;
      for (const auto& list : lists_) {
        client.owners[list] = map->owner(slot_of(list));
      }
    } else if (!is_unavailable(reply) && !has_code(reply, ErrorCode::kClusterDown)) {
      cluster_.fail(Failure::kSafety, "the slot map is valid",
                    fmt::format("at node {}, {}", node.value(),
                                reply.is_error() ? reply.text : map.error().detail));
    }
    client.owners.empty() ? end_attempt(client) : send(client);
  });
}

std::uint64_t ClusterLoad::connection(Client& client, NodeId node) {
  auto& conn = client.conns[node];
  if (auto& port = caller_of(client); !port.is_open(conn)) {
    conn = port.open(node);
    const auto ignore = [](const wire::Reply&) {};
    if (client.random.chance(1, 2)) {
      port.send(conn, {"HELLO", "3"}, Caller::kNoTimeout, ignore);
    }
    if (client.reads_replicas) {
      port.send(conn, {"READONLY"}, Caller::kNoTimeout, ignore);
    }
  }
  return conn;
}

void ClusterLoad::send(Client& client) {
  auto& random = client.random;
  const auto replica = caller_.any_node(random);
  std::map<NodeId, std::vector<Caller::Args>> packets;
  for (auto& request : std::exchange(client.unsent, {})) {
    // A few requests go astray, as they would with an outdated map.
    const bool to_replica = random.chance(1, client.reads_replicas && request.reads() ? 2 : 50);
    const auto node = to_replica || client.is_ordinary ? replica : client.owners.at(request.list);
    packets[node].insert(packets[node].end(), request.commands.begin(), request.commands.end());
    request.replies.clear();
    client.sent[node].push_back(std::move(request));
  }
  client.sent_at = cluster_.now();
  for (const auto& [node, commands] : packets) {
    const Duration timeout = stopping_ || random.chance(2, 3) ? Caller::kNoTimeout
                             : random.chance(1, 5)            ? draw_exponential(random, 2ms)
                                                              : options_.give_up_ms * 1ms;
    caller_of(client).send_all(
        connection(client, node), commands, timeout,
        [this, &client, from = node](const wire::Reply& reply) { on_reply(client, from, reply); });
  }
}

void ClusterLoad::on_reply(Client& client, NodeId node, const wire::Reply& reply) {
  auto& waiting = client.sent.at(node);
  auto& request = waiting.front();
  request.replies.push_back(reply);
  if (request.replies.size() < request.commands.size()) {
    return;
  }
  const auto& result = request.result();
  const bool is_of_other_port = client.is_ordinary ? has_code(result, ErrorCode::kMoved) ||
                                                         has_code(result, ErrorCode::kClusterDown)
                                                   : has_code(result, ErrorCode::kNoLeader);
  if (!request.replies_fit() || is_of_other_port) {
    cluster_.fail(Failure::kSafety, "replies belong to their requests",
                  fmt::format("node {} answered {} with '{}' ({} elements)", node.value(),
                              shown(fmt::format("{}", fmt::join(request.commands.back(), " "))),
                              shown(result.text), result.elements.size()));
  }
  record(client, node, request);
  if (!result.is_error()) {
    ++counts_["cluster requests served"];
    if (client.is_ordinary && !cluster_.votes(node, cluster_.partition_of("main", request.list))) {
      ++counts_["pipelines forwarded"];
    }
    counts_["cluster large replies"] += request.kind == Kind::kLargeRead ? 1 : 0;
    counts_["keyless scripts"] += request.kind == Kind::kKeylessScript ? 1 : 0;
    counts_["cluster repeated writes"] += request.unknown_since ? 1 : 0;
    if (request.kind == Kind::kSetString) {
      with_string_.insert(request.list);
    }
  } else if (on_error(client, node, request)) {
    client.unsent.push_back(std::move(request));
  }
  waiting.pop_front();
  if (waiting.empty()) {
    client.sent.erase(node);
  }
  if (client.sent.empty()) {
    end_attempt(client);
  }
}

void ClusterLoad::record(const Client& client, NodeId node, const ClusterRequest& request) {
  const auto& result = request.result();
  const bool is_unknown = request.appends() && has_code(result, ErrorCode::kUnknown);
  if ((!request.appends() && request.kind != Kind::kLength) || result.is_nil() ||
      (result.is_error() && !is_unknown)) {
    return;
  }
  auto& entry = histories_[request.list].emplace_back();
  // Any attempt of a repeated write may be the one that takes effect.
  entry.client = request.unknown_since ? 0 : static_cast<std::uint32_t>(client.conns.at(node));
  entry.start_ns = request.unknown_since.value_or(client.sent_at).time_since_epoch().count();
  entry.end_ns = cluster_.now().time_since_epoch().count();
  entry.node = node.value();
  entry.level = request.level;
  entry.ended = is_unknown ? Ended::kUnknown : Ended::kOk;
  entry.version = request.length();
  if (request.appends()) {
    entry.op = HistoryOp::kAppend;
    entry.value = request.id;
  }
}

bool ClusterLoad::on_error(Client& client, NodeId node, ClusterRequest& request) {
  const auto& error = request.result().text;
  if (has_code(error, ErrorCode::kCrossSlot)) {
    return false;
  }
  if (has_code(error, ErrorCode::kMoved)) {
    ++counts_["cluster redirects"];
    const auto target =
        redirect_target(error, slot_of(request.list), options_.nodes).value_or(node);
    if (target == node || (client.reads_replicas && request.reads() && !is_placed())) {
      cluster_.fail(Failure::kSafety, "redirects are valid",
                    fmt::format("node {} answered {} for {} with -{}", node.value(),
                                request.commands.back().front(), request.list, error));
    }
    client.needs_map |= std::exchange(client.owners[request.list], target) != target;
    return true;
  }
  client.error = error;
  client.needs_map = true;
  if (request.kind == Kind::kOnce && has_code(error, ErrorCode::kUnknown)) {
    request.unknown_since = request.unknown_since.value_or(client.sent_at);
    return true;
  }
  return has_code(error, ErrorCode::kClusterDown) || has_code(error, ErrorCode::kIo);
}

void ClusterLoad::end_attempt(Client& client) {
  if (!client.unsent.empty() && ++client.attempts < kPipelineAttempts) {
    const auto pause = client.needs_map ? kBackOff * client.attempts : Duration(1ms);
    return cluster_.events().after(draw_exponential(client.random, pause),
                                   [this, &client] { refresh_map(client); });
  }
  if (!std::exchange(client.unsent, {}).empty()) {
    client.error = client.error.empty() ? "no owner was found" : client.error;
    client.once_id.clear();  // it may have expired, or been lost in a recovery
  }
  clients_.wait(
      client, draw_exponential(client.random, is_placed() ? kPlacedPipelinePause : kPipelinePause));
}

void ClusterLoad::disconnect(Client& client) {
  for (const auto& [node, conn] : std::exchange(client.conns, {})) {
    caller_of(client).close(conn);
  }
}

const LoadType kClusterLoad = {.draw = draw_cluster_clients,
                               .exclude = exclude_cluster_clients,
                               .create = create_load<ClusterLoad>};

}  // namespace kvorum::sim
