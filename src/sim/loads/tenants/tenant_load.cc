#include "sim/loads/tenants/tenant_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/parse.h"
#include "base/words.h"
#include "sim/engine/errors.h"
#include "sim/invariants/regular.h"
#include "sim/loads/cache/cache_load.h"

namespace kvorum::sim {
namespace {

constexpr std::uint64_t kClientsPerTenant = 3;
constexpr std::uint64_t kTenantKeys = 24;
// A deletion with an unknown outcome explains every later miss, so the other keys get none.
constexpr std::uint64_t kDeletedTenantKeys = 8;
constexpr std::uint64_t kLongKeysPerNode = 12;
constexpr std::size_t kTenantValueBytes = 200;
constexpr std::uint64_t kFirstTenantOnceId = 2'000'000;
constexpr std::int64_t kMinKeyLimitKb = 64;  // empty partitions count too
constexpr Duration kTenantPause = 50ms;
constexpr Duration kAlterPause = 300ms;
constexpr const char* kOomHasCause = "-OOM names a limit that applies";

std::string tenant_key(std::uint64_t number, std::size_t padding = 0) {
  return fmt::format("{}{}", number % 4 == 0 ? "kept" : "expiring", number) +
         std::string(padding, '_');
}

void adapt_to_tenants(Options& options) {
  if (options.tenants == 0) {
    options.key_limit_kb = 0;
    return;
  }
  options.forwarding = options.placed != 0 ? 1 : options.forwarding;
  options.lose_majority_ms = 0;
  if (options.key_limit_kb > 0) {
    options.key_limit_kb = std::max(options.key_limit_kb, kMinKeyLimitKb);
    options.clients = 0;  // they do not expect its errors
    // These need leaderless keyspaces, for which the limit leaves no room.
    options.free_clients = options.sweepers = options.merge_clients = options.expiry_keys = 0;
    options.backup_ms = options.replace_ms = options.policy_ms = 0;
  }
}

}  // namespace

void TenantLoad::prepare() {
  if (options_.tenants == 0) {
    return;
  }
  if (options_.key_limit_kb > 0) {  // empty leaderless partitions alone would fill a node
    caller_.insist({NodeId(1)}, {"KV.KEYSPACE", "DROP", "fast"});
  }
  const auto long_keys = 1 + random_.below(6);  // a bit for each tenant
  const auto padding = (bound_of(options_.key_limit_kb) << 10) / kLongKeysPerNode;
  for (const auto* name : {kCacheTenant, kSessionTenant, kQueueTenant}) {
    const auto& tenant =
        tenants_.emplace_back(Tenant{name, ((long_keys >> tenants_.size()) & 1) * padding});
    const Caller::Args create{"KV.KEYSPACE", "CREATE", name, "ordered",
                              tenant.name == kCacheTenant ? "partitions=2" : "partitions=1"};
    wire::Reply reply;
    if (!caller_.run_until(60s, [&] {
          reply = caller_.await({NodeId(1)}, with_limit(create, tenant));
          return cluster_.table().find(ByteView(name)) != nullptr;
        })) {
      cluster_.fail(Failure::kLiveness, "not converged", "CREATE was answered -" + reply.text);
    }
  }
  for (const auto& tenant : tenants_) {
    if (options_.placed == 2 && random_.chance(3, 4)) {
      const Caller::Args place{"KV.KEYSPACE", "ALTER", tenant.name, "replicas=3"};
      caller_.run_until(10s, [&] { return !caller_.await({NodeId(1)}, place).is_error(); });
    }
  }
}

void TenantLoad::start() {
  for (auto& tenant : tenants_) {
    for (std::uint64_t number = 0; number < kClientsPerTenant; ++number) {
      act(clients_.emplace_back(
          Client{tenant, number, fmt::to_string(kFirstTenantOnceId + clients_.size())}));
    }
  }
  tenants_.empty() ? void() : alter_limit();
}

bool TenantLoad::has_read_all(const Client& client) { return client.next_final_key >= kTenantKeys; }

bool TenantLoad::idle() const { return std::ranges::all_of(clients_, has_read_all); }

Caller::Args TenantLoad::with_limit(Caller::Args command, const Tenant& tenant) {
  const bool is_cache = tenant.name == kCacheTenant;
  if (is_cache && random_.chance(1, 6)) {
    command.emplace_back("maxmemory=shared");
    return command;
  }
  const auto keys = tenant.name == kQueueTenant ? 0 : random_.below(kTenantKeys * 3 / 2);
  command.push_back(fmt::format("maxmemory={}", keys * (tenant.key_padding + kTenantValueBytes)));
  // A policy without a limit must not evict.
  if (tenant.name != kSessionTenant) {
    constexpr std::array kOrders = {"lru", "lfu", "random", "ttl"};
    command.push_back(fmt::format("maxmemory-policy={}-{}",
                                  evicts_only_volatile_ ? "volatile" : "allkeys",
                                  kOrders.at(random_.below(evicts_only_volatile_ ? 4 : 3))));
  }
  return command;
}

void TenantLoad::alter_limit() {
  if (stopping_) {
    return;
  }
  const auto& tenant = tenants_[random_.below(tenants_.size())];
  const auto args = with_limit({"KV.KEYSPACE", "ALTER", tenant.name}, tenant);
  caller_.call({caller_.any_node(random_)}, args, [this, args](const wire::Reply& reply) {
    if (reply.is_error() && !is_unavailable(reply)) {
      cluster_.fail(Failure::kSafety, "limits can be altered",
                    fmt::format("{} was answered {}", fmt::join(args, " "), reply.text));
    }
    counts_["limits altered"] += reply.is_error() ? 0 : 1;
    cluster_.events().after(draw_exponential(random_, kAlterPause), [this] { alter_limit(); });
  });
}

void TenantLoad::act(Client& client) {
  const auto next = [this, &client](const wire::Reply&) { act_later(client); };
  const auto kind = random_.below(10);
  if (stopping_) {
    read_last_keys(client);
  } else if (kind < 3) {
    access(client.tenant, HistoryOp::kGet, random_.below(kTenantKeys), next);
  } else if (kind == 3) {
    access(client.tenant, HistoryOp::kDelete, random_.below(kDeletedTenantKeys), next);
  } else if (kind == 4 && (!client.opened || !client.executed.empty())) {
    open_or_retry(client);
  } else {
    write(client, random_.below(kTenantKeys));
  }
}

void TenantLoad::act_later(Client& client) {
  clients_.wait(client, draw_exponential(random_, kTenantPause));
}

void TenantLoad::write(Client& client, std::uint64_t number) {
  const auto key = tenant_key(number, client.tenant.key_padding);
  const auto value = fmt::format("{:_<{}}", random_.next(), kTenantValueBytes);
  const bool is_script = random_.chance(1, 3);
  Caller::Args args{"SET", key, value};
  if (is_script) {
    args = {"EVAL", "return redis.call('SET', KEYS[1], unpack(ARGV))", "1", key, value};
  }
  if (key.starts_with("expiring")) {
    args.insert(args.end(), {"EX", "8640000"});
  }
  const bool is_once = client.opened && random_.chance(1, 3);
  if (is_once) {
    args.insert(args.begin(), {"KV.ONCE", client.once_id, fmt::to_string(++client.sequence)});
  }
  const auto on_reply = [=, this, &client](HistoryRecord record, const wire::Reply& reply) {
    record.op = HistoryOp::kPut;
    record.key = tenant_key(number);
    record.value = value;
    client.tenant.history.push_back(std::move(record));
    if (is_once && !reply.is_error()) {
      client.executed = args;
    }
    counts_["tenant writes"] += reply.is_error() ? 0 : 1;
    counts_["tenant scripts refused"] += is_script && has_code(reply, ErrorCode::kOom) ? 1 : 0;
    check_reply(client.tenant, reply);
    act_later(client);
  };
  caller_.record({caller_.any_node(random_), client.tenant.name}, args, on_reply);
}

// A retry is not in the history, so a second execution shows as an irregular read.
void TenantLoad::open_or_retry(Client& client) {
  const auto on_reply = [this, &client](const wire::Reply& reply) {
    if (client.opened && has_code(reply, ErrorCode::kOom)) {
      cluster_.fail(Failure::kSafety, "a retry gets the first reply",
                    fmt::format("{:.20} returned OK, and then -{}", fmt::join(client.executed, " "),
                                reply.text));
    }
    counts_["tenant retries"] += client.opened && !reply.is_error() ? 1 : 0;
    client.opened = client.opened || !reply.is_error();
    check_reply(client.tenant, reply);
    act_later(client);
  };
  caller_.call({caller_.any_node(random_), client.tenant.name},
               client.opened ? client.executed : Caller::Args{"KV.ONCE", "OPEN", client.once_id},
               on_reply);
}

void TenantLoad::read_last_keys(Client& client) {
  const auto number = client.next_final_key;
  const auto next = [this, &client](const wire::Reply& reply) {
    client.next_final_key += reply.is_error() ? 0 : kClientsPerTenant;
    act_later(client);
  };
  access(client.tenant, HistoryOp::kGet, number, [=, this, &client](const wire::Reply& reply) {
    const bool deletes = !reply.is_error() && client.tenant.key_padding > 0;
    deletes ? access(client.tenant, HistoryOp::kDelete, number, next) : next(reply);
  });
}

void TenantLoad::access(Tenant& tenant, HistoryOp op, std::uint64_t number,
                        const Caller::Done& done) {
  const std::string command = op == HistoryOp::kGet ? "GET" : "DEL";
  const auto on_reply = [=, this, &tenant](HistoryRecord record, const wire::Reply& reply) {
    record.op = op;
    record.key = tenant_key(number);
    if (reply.type == wire::Reply::Type::kBulk) {
      record.value = reply.text;
    }
    tenant.history.push_back(std::move(record));
    if (has_code(reply, ErrorCode::kOom)) {
      cluster_.fail(Failure::kSafety, kOomHasCause, command + " was answered -" + reply.text);
    }
    check_reply(tenant, reply);
    done(reply);
  };
  caller_.record({caller_.any_node(random_), tenant.name},
                 {command, tenant_key(number, tenant.key_padding)}, on_reply);
}

void TenantLoad::check_reply(const Tenant& tenant, const wire::Reply& reply) {
  const auto require = [&](bool holds, const char* invariant) {
    if (!holds) {
      cluster_.fail(Failure::kSafety, invariant,
                    fmt::format("a client of '{}' was answered -{}", tenant.name, reply.text));
    }
  };
  if (!has_code(reply, ErrorCode::kOom)) {
    return require(!reply.is_error() || is_unavailable(reply), "replies");
  }
  ByteView text = reply.text;
  if (const auto prefix = fmt::format("OOM keyspace '{}' cannot add keys: node ", tenant.name);
      text.starts_with(prefix)) {
    text.remove_prefix(prefix.size());
    const auto node = parse_number<std::uint32_t>(take_until(text, ' '));
    ++counts_["refused at the key limit"];
    require(node && key_limit_of(options_, NodeId(*node)) != 0, kOomHasCause);
  } else if (text.find(fmt::format("'{}' is at its own limit", tenant.name)) != ByteView::npos) {
    ++counts_["refused at an own limit"];
    require(tenant.name != kQueueTenant, kOomHasCause);
  } else if (text.contains("is too large for keyspace")) {
    require(tenant.name == kCacheTenant, kOomHasCause);
  } else {
    require(tenant.name == kCacheTenant && options_.eviction > 0, kOomHasCause);
  }
}

bool TenantLoad::may_evict(const Tenant& tenant, ByteView key) const {
  return tenant.name == kCacheTenant &&
         (key.starts_with("expiring") || !evicts_only_volatile_ || evicts_any_key(options_));
}

void TenantLoad::check() {
  for (const auto& tenant : tenants_) {
    for (const auto& read : irregular_reads(tenant.history)) {
      if (!read.value && may_evict(tenant, read.key)) {
        ++counts_["tenant evictions seen"];
      } else {
        cluster_.fail(
            Failure::kSafety,
            read.value ? "refusals and retries change nothing" : "only a cache loses keys",
            fmt::format("in '{}', {}", tenant.name, describe_read(read)));
      }
    }
  }
}

Options draw_tenants_run(std::uint64_t seed) {
  auto options = draw_placed_run(seed);
  Draw draw(chance_of(seed, "tenant run"));
  options.tenants = options.partitions = 1;
  options.clients = options.subscribers = options.consumers = options.catalog_clients = 0;
  options.lose_majority_ms = options.corrupt_ms = options.preview = 0;
  options.forwarding = draw.maybe(60, {1});
  if (options.forwarding == 0) {
    options.placed = options.heal_ms = options.absence_ms = 0;
    options.nodes = options.spares + 3;
  }
  options.key_limit_kb = draw.maybe(65, {64});
  options.limited_nodes = draw.of({0, 1, 2});
  options.upgrade_ms = draw.maybe(20, {2'000, 3'500});
  options.backup_ms = draw.maybe(15, {1'500});
  options.request_timeout_ms = draw.of({700, 1'000});  // the clients wait for one second
  options.slice_us = draw.of({10, 2000});
  return options;
}

const LoadType kTenantLoad = {.require = adapt_to_tenants, .create = create_load<TenantLoad>};

}  // namespace kvorum::sim
