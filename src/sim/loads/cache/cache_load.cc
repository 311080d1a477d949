#include "sim/loads/cache/cache_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/parse.h"
#include "base/words.h"
#include "sim/engine/errors.h"
#include "sim/invariants/regular.h"

namespace kvorum::sim {
namespace {

// By Options::eviction.
constexpr std::array<ByteView, 9> kPolicyNames = {"",
                                                  "noeviction",
                                                  "volatile-lru",
                                                  "volatile-lfu",
                                                  "volatile-random",
                                                  "volatile-ttl",
                                                  "allkeys-lru",
                                                  "allkeys-lfu",
                                                  "allkeys-random"};
constexpr std::size_t kCacheClients = 3;
constexpr std::uint64_t kCacheKeys = 6;  // of each client, with and without a TTL
constexpr std::int64_t kCacheValueBytes = 200;
constexpr std::int64_t kLimitMargin = 2000;
constexpr const char* kLongTtl = "8640000";  // seconds
constexpr Duration kCachePause = 40ms;
constexpr Duration kLimitPause = 400ms;
constexpr Duration kSizeReportDelay = 200ms;

// Under the shared limit, from the reply to INFO memory.
std::int64_t logical_size(const wire::Reply& info) { return info_number(info, "used_memory"); }

// With placement, each node adds the reported sizes to those of its replicas.
void check_sizes_agree(Caller& caller) {
  std::set<std::int64_t> sizes;
  const auto agree = [&] {
    caller.run_for(kSizeReportDelay);
    sizes.clear();
    for (const auto& [node, server] : caller.cluster().servers()) {
      if (server->in_service()) {
        sizes.insert(logical_size(caller.insist({node}, {"INFO", "memory"})));
      }
    }
    return sizes.size() == 1;
  };
  if (!caller.run_until(10s, agree)) {
    caller.cluster().fail(Failure::kSafety, "maxmemory counts all partitions",
                          fmt::format("the nodes count {} bytes", fmt::join(sizes, ", ")));
  }
}

}  // namespace

bool evicts_any_key(const Options& options) {
  return kPolicyNames.at(bound_of(options.eviction)).starts_with("allkeys");
}

std::int64_t info_number(const wire::Reply& info, ByteView field) {
  for (ByteView rest = info.text; !rest.empty();) {
    if (auto line = take_until(rest, '\n'); take_until(line, ':') == field) {
      return parse_number<std::int64_t>(take_until(line, '\r')).value_or(0);
    }
  }
  return 0;
}

void CacheLoad::start() {
  if (options_.eviction == 0) {
    return;
  }
  policy_ = kPolicyNames.at(bound_of(options_.eviction));
  for (std::size_t number = 0; number < kCacheClients; ++number) {
    clients_.next(clients_.emplace_back(Client{number, next_once_id_++}));
  }
  move_limit();
}

void CacheLoad::on_majority_lost() {
  for (auto& client : clients_) {
    client = Client{client.number, next_once_id_++};
  }
}

Caller::Args CacheLoad::limit_command(std::int64_t bytes) const {
  return {"CONFIG", "SET", "maxmemory", fmt::to_string(bytes), "maxmemory-policy", policy_};
}

void CacheLoad::move_limit() {
  if (checking_) {
    return;
  }
  const Target target{caller_.any_node(random_)};
  caller_.call(target, {"INFO", "memory"}, [this, target](const wire::Reply& info) {
    const auto change = static_cast<std::int64_t>(random_.below(2 * kLimitMargin)) - kLimitMargin;
    const bool removes = stopping_ || random_.chance(1, 3);
    const auto bytes = removes ? 0 : std::max<std::int64_t>(logical_size(info) + change, 0);
    caller_.call(target, limit_command(bytes), [this](const wire::Reply&) {
      cluster_.events().after(draw_exponential(random_, kLimitPause), [this] { move_limit(); });
    });
  });
}

void CacheLoad::act(Client& client) { random_.chance(1, 4) ? use_once(client) : use_key(client); }

void CacheLoad::use_key(Client& client) {
  const bool expires = random_.chance(2, 3);
  const auto key =
      fmt::format("{}{}.{}", expires ? "cached" : "kept", client.number, random_.below(kCacheKeys));
  const auto kind = random_.below(8);
  const auto op = kind < 4 ? HistoryOp::kGet : kind < 7 ? HistoryOp::kPut : HistoryOp::kDelete;
  Caller::Args args{op == HistoryOp::kGet ? "GET" : "DEL", key};
  if (op == HistoryOp::kPut) {
    args = {"SET", key, fmt::format("{:_<{}}", random_.next(), kCacheValueBytes)};
    if (expires) {
      args.insert(args.end(), {"EX", kLongTtl});
    }
  }
  caller_.record({caller_.any_node(random_), is_placed() ? "main" : kExtraKeyspace}, args,
                 [=, this, &client](HistoryRecord record, const wire::Reply& reply) {
                   record.op = op;
                   record.key = key;
                   if (op == HistoryOp::kPut) {
                     record.value = args[2];
                   } else if (reply.type == wire::Reply::Type::kBulk) {
                     record.value = reply.text;
                   }
                   history_.push_back(std::move(record));
                   if (op != HistoryOp::kPut && has_code(reply, ErrorCode::kOom)) {
                     cluster_.fail(Failure::kSafety, "replies", args[0] + " was answered -OOM");
                   }
                   finish(client, reply);
                 });
}

void CacheLoad::use_once(Client& client) {
  const auto id = fmt::to_string(client.once_id);
  const bool retries = !client.executed.empty() && random_.chance(2, 3);
  Caller::Args args{"KV.ONCE", "OPEN", id};
  if (retries) {
    args = client.executed;
  } else if (client.opened) {
    args = {"KV.ONCE", id, fmt::to_string(++client.sequence), "INCR", "paid" + id};
  }
  const auto on_reply = [=, this, &client](const HistoryRecord&, const wire::Reply& reply) {
    const bool is_current = id == fmt::to_string(client.once_id);
    if (is_current && retries) {
      ++counts_["retries of executed writes"];
      if (reply.is_error() ? has_code(reply, ErrorCode::kOom)
                           : reply.integer != client.first_reply) {
        cluster_.fail(
            Failure::kSafety, "a retry gets the first reply",
            fmt::format("{} returned {}, and then {}", fmt::join(args, " "), client.first_reply,
                        reply.is_error() ? reply.text : fmt::to_string(reply.integer)));
      }
    } else if (is_current && !reply.is_error() && std::exchange(client.opened, true)) {
      client.executed = args;
      client.first_reply = reply.integer;
    }
    finish(client, reply);
  };
  // In a placed keyspace, KV.ONCE OPEN would have to go to every master.
  caller_.record({caller_.any_node(random_), is_placed() ? kExtraKeyspace : "main"}, args,
                 on_reply);
}

void CacheLoad::finish(Client& client, const wire::Reply& reply) {
  if (reply.is_error() && !is_unavailable(reply)) {
    cluster_.fail(Failure::kSafety, "replies", "a cache client was answered -" + reply.text);
  }
  if (has_code(reply, ErrorCode::kOom)) {
    ++counts_["refused at maxmemory"];
  }
  clients_.wait(client, draw_exponential(random_, kCachePause));
}

void CacheLoad::check_limit(NodeId node) {
  checking_ = true;
  caller_.run_until(10s, [&] { return caller_.idle() && cluster_.unrest().empty(); });
  is_placed() ? check_sizes_agree(caller_) : void();
  const auto size = [&] { return logical_size(caller_.insist({node}, {"INFO", "memory"})); };
  const auto limit = size() + kLimitMargin;
  caller_.insist({node}, limit_command(limit));
  const std::string value(kCacheValueBytes, '_');
  for (std::int64_t i = 0; i < 2 * kLimitMargin / kCacheValueBytes; ++i) {
    const auto reply = caller_.insist({node}, {"SET", fmt::format("fill{}", i), value, "EX", "99"});
    if (reply.is_error() && policy_ != "noeviction") {
      cluster_.fail(Failure::kSafety, "eviction makes room",
                    fmt::format("under {}, SET was answered -{}", policy_, reply.text));
    }
    is_placed() ? caller_.run_for(kSizeReportDelay) : void();
  }
  // The last write may exceed the limit, and after a pop the workers' reserve.
  if (const auto used = size(); used > limit + limit / 10 + 2 * kCacheValueBytes) {
    cluster_.fail(Failure::kSafety, "maxmemory holds",
                  fmt::format("under {}, the data takes {} of {} bytes", policy_, used, limit));
  }
  caller_.insist({node}, limit_command(0));
}

void CacheLoad::check_last() {
  options_.eviction > 0 ? check_limit(world_.node_for_last_checks()) : void();
  const auto locate = [this](const HistoryRecord& record) {
    return partition_in_main(options_, record.key);
  };
  for (const auto& read : irregular_reads(loss_.weaken(history_, locate))) {
    if (!read.value && (policy_.starts_with("allkeys") ||
                        (policy_.starts_with("volatile") && read.key.starts_with("cached")))) {
      ++counts_["evictions seen"];
    } else {
      cluster_.fail(Failure::kSafety, "only the policy removes keys",
                    fmt::format("under {}, {}", policy_, describe_read(read)));
    }
  }
}

const LoadType kCacheLoad = {.create = create_load<CacheLoad>};

}  // namespace kvorum::sim
