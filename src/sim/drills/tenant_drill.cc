#include "sim/drills/tenant_drill.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "sim/engine/chance.h"
#include "sim/engine/errors.h"
#include "sim/loads/cache/cache_load.h"
#include "sim/loads/cluster/cluster_request.h"
#include "sim/loads/tenants/tenant_load.h"

namespace kvorum::sim {
namespace {

constexpr Duration kLimitReportTime = 300ms;  // until all nodes know a size or a setting
constexpr Duration kKeyReportTime = 60ms;
constexpr std::size_t kDrillValueBytes = 1000;
constexpr std::int64_t kDrillKeysPerNode = 32;  // three fit into the reserve
constexpr std::int64_t kDrillSessions = 20;
constexpr std::size_t kQueueLimitBytes = 20 * kDrillValueBytes;

// The key then takes so many percent of the queue's reserve.
Caller::Args set_result(std::size_t percent) {
  constexpr std::size_t kKeyBytes = 54;
  return {"SET", "result", std::string(kQueueLimitBytes / 1000 * percent - kKeyBytes, '_')};
}

class TenantDrill {
 public:
  explicit TenantDrill(Caller& caller)
      : caller_(caller),
        cluster_(caller.cluster()),
        random_(chance_of(cluster_.options().seed, "tenant drill")),
        key_limit_(cluster_.options().key_limit_kb << 10) {}

  std::map<std::string, std::uint64_t> run();

 private:
  Target any(const std::string& keyspace) { return {caller_.any_node(random_), keyspace}; }
  // The reply must begin with `start`.
  void expect(const Target& target, const Caller::Args& args, ByteView start = "OK");
  void expect_keys(const char* keyspace, std::int64_t min, std::int64_t max);
  void alter(const char* keyspace, ByteView size, ByteView policy = {});
  void set_shared_limit(std::int64_t bytes, const char* policy);
  void fill(const char* keyspace, std::int64_t keys);
  void reset();

  void check_own_limits();
  void check_stale_size();
  void check_full_queue();
  void check_pause();
  void expect_job(bool is_handed_out);
  void check_coldest_first();

  // A hash tag stands for its partition of the cache.
  std::vector<NodeId> limited_replicas(const std::string& tag) const;
  std::vector<NodeId> full_replicas(const std::string& tag);
  void set_long_key(const std::string& tag);
  void fill_node(const std::string& tag);
  void check_refusals(const std::string& tag);
  void check_key_eviction(const std::string& tag);

  Caller& caller_;
  Cluster& cluster_;
  Prng random_;
  std::int64_t key_limit_;
  const char* invariant_ = "the cluster works";  // that the current step checks
  std::map<std::string, std::uint64_t> counts_;
};

void TenantDrill::expect(const Target& target, const Caller::Args& args, ByteView start) {
  if (const auto reply = caller_.insist(target, args); !reply.text.starts_with(start)) {
    cluster_.fail(
        Failure::kSafety, invariant_,
        fmt::format("node {} answers {:.30} in '{}' with '{}' instead of '{}'", target.node.value(),
                    fmt::join(args, " "), target.keyspace, reply.text, start));
  }
}

void TenantDrill::expect_keys(const char* keyspace, std::int64_t min, std::int64_t max) {
  std::int64_t keys = 0;
  caller_.run_until(5s, [&] {
    keys = caller_.insist(any(keyspace), {"DBSIZE"}).integer;
    return keys <= max;
  });
  if (keys < min || keys > max) {
    cluster_.fail(Failure::kSafety, invariant_,
                  fmt::format("'{}' has {} keys instead of {} to {}", keyspace, keys, min, max));
  }
}

void TenantDrill::alter(const char* keyspace, ByteView size, ByteView policy) {
  Caller::Args args{"KV.KEYSPACE", "ALTER", keyspace, fmt::format("maxmemory={}", size)};
  if (!policy.empty()) {
    args.push_back(fmt::format("maxmemory-policy={}", policy));
  }
  expect(any("main"), args);
}

void TenantDrill::set_shared_limit(std::int64_t bytes, const char* policy) {
  expect(any("main"),
         {"CONFIG", "SET", "maxmemory", fmt::to_string(bytes), "maxmemory-policy", policy});
  caller_.run_for(kLimitReportTime);
}

void TenantDrill::fill(const char* keyspace, std::int64_t keys) {
  for (std::int64_t i = 0; i < keys; ++i) {
    expect(any(keyspace), {"SET", fmt::format("key{:02}", i), "value"});
  }
}

void TenantDrill::reset() {
  const auto table = cluster_.table();  // the original changes while the simulation runs
  for (const auto& keyspace : table.keyspaces) {
    if (!keyspace.leaderless()) {
      expect(any(keyspace.name), {"FLUSHDB"});
    }
    if (keyspace.maxmemory) {
      alter(keyspace.name.c_str(), "shared");
    }
  }
  set_shared_limit(0, "noeviction");
}

void TenantDrill::check_own_limits() {
  constexpr std::int64_t kFitting = 4;  // the last of them exceeds the limit
  invariant_ = "a keyspace's limit applies to it alone";
  const auto size = fmt::to_string(kFitting * kDrillValueBytes);
  alter(kCacheTenant, size, random_.chance(1, 2) ? "allkeys-lru" : "allkeys-random");
  alter(kSessionTenant, size);
  alter(kQueueTenant, "0");
  set_shared_limit(2 * kDrillValueBytes, random_.chance(1, 2) ? "noeviction" : "allkeys-lru");
  for (std::int64_t i = 0; i < 2 * kFitting; ++i) {
    const Caller::Args set{"SET", fmt::to_string(i), std::string(kDrillValueBytes, '_')};
    expect(any(kSessionTenant), set, i < kFitting ? "OK" : "OOM");
    expect(any(kCacheTenant), set);
    expect(any(kQueueTenant), set);
    expect(any("main"), {"SET", set[1], "short"});
    caller_.run_for(kLimitReportTime);
  }
  expect_keys(kCacheTenant, 1, kFitting - 1);
  expect_keys(kSessionTenant, kFitting, kFitting);
  expect_keys(kQueueTenant, 2 * kFitting, 2 * kFitting);
  expect_keys("main", 2 * kFitting, 2 * kFitting);
  ++counts_["own limits checked"];
}

void TenantDrill::check_stale_size() {
  constexpr std::size_t kLimitBytes = 10 * kDrillValueBytes;
  invariant_ = "a refusal sees the deletions before it";
  alter(kSessionTenant, fmt::to_string(kLimitBytes), "noeviction");
  caller_.run_for(kLimitReportTime);
  for (const auto node : cluster_.nodes_in_service()) {
    expect(any(kSessionTenant), {"FLUSHDB"});
    expect({node, kSessionTenant},
           {"SET", fmt::format("filler{}", node.value()), std::string(kLimitBytes, '_')});
    caller_.run_for(kLimitReportTime);
  }
}

// It ends with 38% of the reserve in use, and all clients of the simulator are then one worker.
void TenantDrill::check_full_queue() {
  caller_.insist(any(kQueueTenant), {"RPUSH", "jobs", "a", "b", "c", "d", "e", "f"});
  for (const auto* const key : {"first", "second", "third"}) {
    expect(any(kQueueTenant), {"SET", key, std::string(kQueueLimitBytes / 2, '_')});
  }
  caller_.run_for(kLimitReportTime);
  alter(kQueueTenant, fmt::to_string(kQueueLimitBytes), "noeviction");
  caller_.run_for(kLimitReportTime);
  invariant_ = "a new worker can start on a full queue";
  expect(any(kQueueTenant), set_result(38));
  expect_job(true);
  caller_.run_for(kLimitReportTime);
  invariant_ = "each write has its share of the reserve, at every node";
  for (const auto node : cluster_.nodes_in_service()) {
    const Target target{node, kQueueTenant};
    expect(target, {"RPUSH", "jobs", std::string(kQueueLimitBytes / 100, '_')}, "OOM");
    expect(target, set_result(55));
    expect(target, set_result(85), "OOM");
    expect(target,
           {"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", "result",
            set_result(85).back()},
           "OOM");
    expect(target, set_result(38));
  }
}

void TenantDrill::expect_job(bool is_handed_out) {
  caller_.run_for(kLimitReportTime);
  if (caller_.insist(any(kQueueTenant), {"BLPOP", "jobs", "0.01"}).is_nil() == is_handed_out) {
    cluster_.fail(Failure::kSafety, invariant_,
                  is_handed_out ? "BLPOP finds no job" : "BLPOP does not wait");
  }
}

void TenantDrill::check_pause() {
  invariant_ = "workers pause at 60% of the reserve, and resume below 50%";
  for (const std::size_t percent : {70U, 55U}) {
    expect(any(kQueueTenant), set_result(percent));
    caller_.run_for(kLimitReportTime);
    expect_job(false);
  }
  const auto put_back = caller_.await_last(
      caller_.any_node(random_),
      {{"SELECT", kQueueTenant}, {"RPOP", "jobs"}, {"RPUSH", "jobs", "returned"}});
  if (has_code(put_back, ErrorCode::kOom)) {
    cluster_.fail(Failure::kSafety, "a worker can put back its job", put_back.text);
  }
  expect(any(kQueueTenant), set_result(10));
  expect_job(true);
  invariant_ = "finished jobs that a script keeps pause nobody";
  for (const auto* const key : {"done1", "done2", "done3"}) {
    expect(any(kQueueTenant),
           {"EVAL",
            "redis.call('RPOPLPUSH', KEYS[1], KEYS[1]) return redis.call('SET', KEYS[2], ARGV[1])",
            "2", "jobs", key, set_result(60).back()});
  }
  expect_job(true);
  ++counts_["full queues checked"];
}

void TenantDrill::check_coldest_first() {
  constexpr std::int64_t kSamplingErrors = 2;
  invariant_ = "the coldest keys go first";
  set_shared_limit(0, "allkeys-lru");
  fill(kCacheTenant, 3 * kDrillSessions);
  caller_.run_for(2s);
  fill(kSessionTenant, kDrillSessions);
  caller_.run_for(kLimitReportTime);
  const auto used = info_number(caller_.insist(any("main"), {"INFO", "memory"}), "used_memory");
  set_shared_limit(used * 3 / 4, "allkeys-lru");
  expect_keys(kCacheTenant, kDrillSessions, 2 * kDrillSessions + kSamplingErrors);
  expect_keys(kSessionTenant, kDrillSessions - kSamplingErrors, kDrillSessions);
  ++counts_["eviction orders checked"];
}

std::vector<NodeId> TenantDrill::limited_replicas(const std::string& tag) const {
  const auto id = cluster_.partition_of(kCacheTenant, tag);
  auto nodes = cluster_.nodes_in_service();
  std::erase_if(nodes, [&](NodeId node) {
    return key_limit_of(cluster_.options(), node) == 0 ||
           (cluster_.placement(id) != nullptr && !cluster_.votes(node, id));
  });
  return nodes;
}

std::vector<NodeId> TenantDrill::full_replicas(const std::string& tag) {
  auto nodes = limited_replicas(tag);
  std::erase_if(nodes, [this](NodeId node) {
    return info_number(caller_.insist({node}, {"INFO", "memory"}), "used_memory_keys") < key_limit_;
  });
  return nodes;
}

void TenantDrill::set_long_key(const std::string& tag) {
  const auto key = fmt::format("{}{:_<{}}", tag, random_.next(), key_limit_ / kDrillKeysPerNode);
  expect(any(kCacheTenant), {"SET", key, ""});
}

void TenantDrill::fill_node(const std::string& tag) {
  invariant_ = "keys are accepted below the limit";
  for (std::int64_t i = 0; i < kDrillKeysPerNode && full_replicas(tag).empty(); ++i) {
    set_long_key(tag);
    caller_.run_until(1s, [this] { return cluster_.unrest().empty(); });
  }
  caller_.run_for(kLimitReportTime);
}

void TenantDrill::check_refusals(const std::string& tag) {
  invariant_ = "a full node refuses only what it must";
  const auto full = full_replicas(tag);
  auto refusal = fmt::format("OOM keyspace '{}' cannot add keys: node ", kCacheTenant);
  refusal += full.size() == 1 ? fmt::to_string(full.front().value()) : "";
  const auto old_key = tag + "old";
  const auto new_key = tag + "new";
  const auto script = [&](const std::string& calls) {
    return Caller::Args{"EVAL", calls + " return 'OK'", "2", old_key, new_key};
  };
  for (const auto node : cluster_.nodes_in_service()) {
    const Target target{node, kCacheTenant};
    expect(target, {"SET", old_key, "before"});
    expect(target, {"SET", new_key, "1"}, full.empty() ? "OK" : refusal);
    expect(target, script("redis.call('DEL', KEYS[2])"));
    expect(target, script("redis.call('SET', KEYS[1], 'after') redis.call('SET', KEYS[2], 1)"),
           full.empty() ? "OK" : refusal);
    expect(target, {"GET", old_key}, full.empty() ? "after" : "before");
  }
  ++counts_[full.empty() ? "partitions beside a full node" : "partitions on a full node"];
}

void TenantDrill::check_key_eviction(const std::string& tag) {
  invariant_ = "the other keyspaces have a reserve";
  fill(kSessionTenant, kDrillSessions);
  invariant_ = "only the largest keyspace evicts for keys";
  if (random_.chance(1, 3)) {
    alter(kCacheTenant, "1gb", "allkeys-lfu");
  }
  set_shared_limit(std::int64_t{1} << 30, "allkeys-random");
  for (std::int64_t i = 0; i < kDrillKeysPerNode / 2; ++i) {
    set_long_key(tag);
    caller_.run_for(kKeyReportTime);
  }
  if (!caller_.run_until(5s, [&] { return full_replicas(tag).empty(); })) {
    cluster_.fail(Failure::kSafety, "the limit for keys holds", "a replica of a cache stays full");
  }
  expect_keys(kSessionTenant, kDrillSessions, kDrillSessions);
  expect_keys(kCacheTenant, kDrillKeysPerNode / 4, 2 * kDrillKeysPerNode);
  ++counts_["key evictions checked"];
}

std::map<std::string, std::uint64_t> TenantDrill::run() {
  reset();
  check_own_limits();
  reset();
  check_stale_size();
  reset();
  if (info_number(caller_.insist(any("main"), {"INFO", "kvorum"}), "cluster_version") >
      kOldestVersion) {
    check_full_queue();
    check_pause();
    reset();
  }
  check_coldest_first();
  reset();
  const auto tags = cluster_list_keys(cluster_.table().find(ByteView(kCacheTenant))->partitions);
  const auto limited = std::ranges::find_if(
      tags, [this](const std::string& tag) { return !limited_replicas(tag).empty(); });
  if (limited != tags.end()) {
    for (const auto& tag : tags) {
      expect(any(kCacheTenant), {"SET", tag + "old", "first"});
    }
    fill_node(*limited);
    for (const auto& tag : tags) {
      check_refusals(tag);
    }
    check_key_eviction(*limited);
    reset();
  }
  return counts_;
}

}  // namespace

std::map<std::string, std::uint64_t> run_tenant_drill(Caller& caller) {
  if (caller.cluster().options().tenants == 0 || caller.cluster().failure() != Failure::kNone) {
    return {};
  }
  return TenantDrill(caller).run();
}

}  // namespace kvorum::sim
