#include "sim/engine/caller.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/shown_text.h"
#include "sim/engine/errors.h"
#include "sim/loads/cluster/slot_map.h"
#include "wire/resp.h"

namespace kvorum::sim {
namespace {

constexpr Duration kAwaitTimeout = 10s;
constexpr Duration kInsistTimeout = 30s;
constexpr Duration kKeepAliveInterval = 1s;
constexpr Duration kPollInterval = 10ms;
constexpr int kMaxRedirects = 3;

constexpr std::array<ErrorCode, 12> kUnavailableCodes = {
    ErrorCode::kUnknown,  ErrorCode::kIo,       ErrorCode::kNoKeyspace, ErrorCode::kDiskFull,
    ErrorCode::kNoLeader, ErrorCode::kTimeout,  ErrorCode::kBusy,       ErrorCode::kLoading,
    ErrorCode::kRefused,  ErrorCode::kNoQuorum, ErrorCode::kClock,      ErrorCode::kOom};

wire::Reply error_reply(const char* text) {
  wire::Reply reply;
  reply.type = wire::Reply::Type::kError;
  reply.text = text;
  return reply;
}

// The replies to SUBSCRIBE and its variants are pushes, too. No client sends SUNSUBSCRIBE.
bool is_message(const wire::Reply& reply) {
  return reply.type == wire::Reply::Type::kPush &&
         (!reply.elements.at(0).text.ends_with("subscribe") ||
          reply.elements[0].text == "sunsubscribe");
}

bool goes_to_owner(const Cluster& cluster, const Target& target, const Caller::Args& args) {
  constexpr auto kDataCommands =
      std::to_array<ByteView>({"GET", "SET", "DEL", "MGET", "KEYS", "EVAL", "EVALSHA", "EVALSHA_RO",
                               "FCALL", "FCALL_RO", "SCRIPT", "FUNCTION"});
  return redirects_clients(cluster.options()) && target.keyspace == "main" &&
         cluster.placement(PartitionId(1)) != nullptr &&
         std::ranges::count(kDataCommands, ByteView(args.front())) > 0;
}

}  // namespace

Caller::Args create_command(const std::string& keyspace) {
  if (keyspace == kNotesKeyspace) {
    return {"KV.KEYSPACE", "CREATE", keyspace, "leaderless", "durability=fsync", "partitions=2"};
  }
  if (keyspace == kScopedKeyspace) {
    return {"KV.KEYSPACE", "CREATE",          keyspace,
            "ordered",     "scope=partition", fmt::format("partitions={}", kScopedPartitions)};
  }
  return {"KV.KEYSPACE", "CREATE", keyspace, "ordered",
          keyspace == kExtraKeyspace ? "partitions=2" : "partitions=1"};
}

bool is_unavailable(const wire::Reply& reply) {
  return std::ranges::any_of(kUnavailableCodes,
                             [&reply](ErrorCode code) { return has_code(reply, code); }) ||
         (reply.is_error() && is_script_timeout(reply.text));
}

NodeId Caller::any_node(Prng& random) {
  const auto nodes = cluster_.nodes_in_service();
  return nodes.empty() ? NodeId(1) : nodes[random.below(nodes.size())];
}

std::uint64_t Caller::open(NodeId node, Done on_push) {
  return open_port(node, door_, std::move(on_push));
}

std::uint64_t Caller::open_port(NodeId node, node::Door door, Done on_push) {
  const auto conn = next_conn_;
  if (!cluster_.connect(node, conn,
                        {[this, conn](ByteView bytes) { on_received(conn, bytes); },
                         [this, conn] { on_closed(conn); }},
                        door)) {
    return 0;
  }
  connections_[conn].on_push = std::move(on_push);
  return next_conn_++;
}

void Caller::send(std::uint64_t conn, const Args& args, Duration timeout, const Done& done) {
  send_all(conn, {&args, 1}, timeout, done);
}

void Caller::send_all(std::uint64_t conn, std::span<const Args> commands, Duration timeout,
                      const Done& done) {
  if (!is_open(conn)) {
    for (std::size_t i = 0; i < commands.size(); ++i) {
      cluster_.events().after(kReconnect, [done] { done(error_reply("IO not connected")); });
    }
    return;
  }
  auto& connection = connections_.at(conn);
  Bytes bytes;
  for (const auto& args : commands) {
    connection.waiting.push_back(done);
    wire::append_request(std::vector<ByteView>(args.begin(), args.end()), bytes);
    cluster_.trace().text(cluster_.now(), "calls", conn,
                          shown(fmt::format("{}", fmt::join(args, " "))));
  }
  cluster_.request(conn, std::move(bytes));
  watch(conn, connection.answered + connection.waiting.size(), timeout);
}

void Caller::watch(std::uint64_t conn, std::uint64_t replies, Duration timeout) {
  cluster_.events().after(timeout == kNoTimeout ? kKeepAliveInterval : timeout, [=, this] {
    if (!is_open(conn) || connections_.at(conn).answered >= replies) {
      return;
    }
    if (timeout == kNoTimeout) {
      cluster_.request(conn, {});
      return watch(conn, replies, timeout);
    }
    cluster_.disconnect(conn);
    on_closed(conn);
  });
}

void Caller::close(std::uint64_t conn) {
  if (connections_.erase(conn) > 0) {
    cluster_.disconnect(conn);
  }
}

void Caller::call(const Target& target, const Args& args, const Done& done, Duration timeout) {
  route(target, args, timeout, [done](NodeId, const wire::Reply& reply) { done(reply); });
}

void Caller::route(const Target& target, const Args& args, Duration timeout, const Served& done,
                   int redirects) {
  const bool seeks_owner = door_ != node::Door::kCluster && goes_to_owner(cluster_, target, args);
  const auto conn = open_port(target.node, seeks_owner ? node::Door::kCluster : door_, nullptr);
  const auto finish = [=, this](const wire::Reply& reply) {
    close(conn);
    const auto next =
        seeks_owner ? redirect_target(reply.text, cluster_.options().nodes) : std::nullopt;
    if (next && redirects < kMaxRedirects) {
      return route({*next}, args, timeout, done, redirects + 1);
    }
    if (next || (seeks_owner && has_code(reply, ErrorCode::kClusterDown))) {
      return done(target.node, error_reply("NOLEADER no owner was found"));
    }
    calls_at_owner_ += seeks_owner && !reply.is_error() ? 1 : 0;
    done(target.node, reply);
  };
  if (target.keyspace == "main") {
    return send(conn, args, timeout, finish);
  }
  send(conn, {"SELECT", target.keyspace}, timeout, [=, this](const wire::Reply& reply) {
    if (!reply.is_error()) {
      return send(conn, args, timeout, finish);
    }
    finish(error_reply(has_code(reply, ErrorCode::kGeneric) ? "NOKEYSPACE not created"
                                                            : "IO not selected"));
  });
}

void Caller::record(const Target& target, const Args& args, const Recorded& done) {
  route(target, args, 1s, [=, this, start = cluster_.now()](NodeId node, const wire::Reply& reply) {
    HistoryRecord record;
    record.node = node.value();
    record.start_ns = start.time_since_epoch().count();
    record.end_ns = cluster_.now().time_since_epoch().count();
    record.ended = !reply.is_error()                      ? Ended::kOk
                   : has_code(reply, ErrorCode::kUnknown) ? Ended::kUnknown
                                                          : Ended::kFailed;
    record.err = record.ended == Ended::kFailed ? reply.text : "";
    if (has_code(reply, ErrorCode::kNoKeyspace)) {
      call({target.node}, create_command(target.keyspace), [](const wire::Reply&) {});
    }
    done(std::move(record), reply);
  });
}

bool Caller::run_until(Duration timeout, const std::function<bool()>& done) {
  const auto deadline = cluster_.now() + timeout;
  while (cluster_.failure() == Failure::kNone && cluster_.now() < deadline) {
    if (done()) {
      return true;
    }
    run_for(kPollInterval);
  }
  return false;
}

void Caller::run_for(Duration duration) {
  const auto end = cluster_.now() + duration;
  cluster_.at(end, [] {});
  while (cluster_.now() < end && cluster_.step()) {
  }
}

wire::Reply Caller::await(const Target& target, const Args& args) {
  std::optional<wire::Reply> answer;
  call(target, args, [&answer](const wire::Reply& reply) { answer = reply; }, kAwaitTimeout);
  while (!answer && cluster_.step()) {
  }
  return answer.value_or(error_reply("UNKNOWN the run has failed"));
}

wire::Reply Caller::await_last(NodeId node, const std::vector<Args>& commands) {
  std::vector<wire::Reply> replies;
  const auto conn = open(node);
  send_all(conn, commands, kAwaitTimeout,
           [&replies](const wire::Reply& reply) { replies.push_back(reply); });
  while (replies.size() < commands.size() && cluster_.step()) {
  }
  close(conn);
  return replies.size() == commands.size() ? replies.back()
                                           : error_reply("UNKNOWN the run has failed");
}

wire::Reply Caller::insist(const Target& target, const Args& args) {
  auto reply = error_reply("UNKNOWN the run has failed");
  const bool served = run_until(kInsistTimeout, [&] {
    reply = await(target, args);
    return !is_unavailable(reply) || has_code(reply, ErrorCode::kOom) ||
           has_code(reply, ErrorCode::kNoKeyspace);
  });
  if (!served) {
    cluster_.fail(Failure::kLiveness, "not converged",
                  fmt::format("without faults, node {} answers {} in '{}' with -{}",
                              target.node.value(), args.front(), target.keyspace, reply.text));
  }
  return reply;
}

void Caller::on_received(std::uint64_t conn, ByteView bytes) {
  connections_.at(conn).parser.feed(bytes);
  while (connections_.contains(conn)) {  // a callback may close it
    auto& connection = connections_.at(conn);
    const auto parsed = connection.parser.next();
    if (parsed && *parsed && connection.on_push && is_message(**parsed)) {
      connection.on_push(**parsed);
      continue;
    }
    if (!parsed || (*parsed && connection.waiting.empty())) {
      return cluster_.fail(Failure::kSafety, "replies",
                           "a client got bytes that it did not ask for");
    }
    const auto& reply = *parsed;
    if (!reply) {
      return;
    }
    cluster_.trace().text(cluster_.now(), "gets", conn,
                          reply->is_error() ? reply->text : "a reply");
    const auto done = std::move(connection.waiting.front());
    connection.waiting.pop_front();
    ++connection.answered;
    done(*reply);
  }
}

void Caller::on_closed(std::uint64_t conn) {
  const auto waiting = std::move(connections_.at(conn).waiting);
  connections_.erase(conn);
  for (const auto& done : waiting) {
    done(error_reply("UNKNOWN no reply"));
  }
}

}  // namespace kvorum::sim
