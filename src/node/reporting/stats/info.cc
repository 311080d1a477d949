#include "node/reporting/stats/info.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <map>

#include "base/ascii.h"
#include "base/sha1.h"
#include "health/health_text.h"
#include "kv/commands/scripts.h"
#include "kv/storage/table.h"
#include "model/cluster/meta.h"
#include "model/expiring.h"
#include "model/keyspaces/partitions.h"
#include "model/redis_version.h"
#include "node/base/cluster/last_backup.h"
#include "node/control/planning/replica_moves.h"

namespace kvorum::node {
namespace {

// By MemoryKind.
constexpr auto kClientMemoryFields = std::to_array<ByteView>(
    {"mem_clients_connections", "mem_clients_names", "mem_clients_input", "mem_clients_requests",
     "mem_clients_transactions", "mem_clients_output", "mem_clients_subscriptions",
     "mem_clients_peer_subscriptions", "mem_clients_tracking"});
static_assert(kClientMemoryFields.size() == kMemoryKindNames.size());

status::Decimal to_seconds(Duration duration) {
  return {std::chrono::duration<double>(duration).count(), 6};
}

std::string human_size(std::uint64_t bytes) {
  auto size = static_cast<double>(bytes);
  const char* unit = "BKMGTPE";
  for (; size >= 1024; size /= 1024) {
    ++unit;
  }
  return fmt::format("{:.{}f}{}", size, *unit == 'B' ? 0 : 2, *unit);
}

std::uint64_t lazily_freed_objects(const Partitions& partitions) {
  std::uint64_t freed = 0;
  for (const auto& [id, partition] : partitions) {
    freed += partition->machine().table().lazily_freed();
  }
  return freed;
}

bool is_section_wanted(Args sections, ByteView name, bool is_default, bool is_in_all) {
  return (sections.empty() && is_default) || std::ranges::any_of(sections, [&](ByteView word) {
           return (is_in_all && same_word(word, "ALL")) ||
                  (is_default && same_word(word, "DEFAULT")) || same_word(word, "EVERYTHING") ||
                  same_word(word, name);
         });
}

}  // namespace

bool Info::includes_keyspaces(Args sections) {
  return is_section_wanted(sections, "Keyspace", true, true);
}

status::Info Info::collect(Args sections, KeyspaceId selected,
                           const Session* cluster_client) const {
  struct Section {
    ByteView name;
    void (Info::*add)(const Sample& sample, status::Section& out) const;
    bool is_default = true;
    bool is_in_all = true;
  };
  static constexpr Section kSections[] = {
      {"Server", &Info::add_server},
      {"Clients", &Info::add_clients},
      {"Memory", &Info::add_memory},
      {"Persistence", &Info::add_persistence},
      {"Stats", &Info::add_stats},
      {"Replication", &Info::add_replication},
      {"CPU", &Info::add_cpu},
      {"Modules", &Info::add_modules},
      {"Commandstats", &Info::add_commands, false},
      {"Errorstats", &Info::add_errors},
      {"Cluster", &Info::add_cluster},
      {"Keyspace", &Info::add_keyspaces},
      {"Kvorum", &Info::add_node},
      {"Levels", &Info::add_levels, false},
      {"Limits", &Info::add_limits, false},
      {"History", &Info::add_history, false, false},  // too long for tools that poll INFO ALL
      {"Topology", &Info::add_topology, false},
      {"Staleness", &Info::add_staleness, false},
      {"Health", &Info::add_health, false, false},
      {"Events", &Info::add_events, false, false},
  };
  const auto& measure = deps_.runtime.options().process;
  const Sample sample{measure ? measure() : ProcessFigures(),
                      deps_.sessions.connections().figures(), selected, cluster_client};
  status::Info info;
  info.sections.reserve(std::size(kSections));
  for (const auto& section : kSections) {
    const bool wanted =
        is_section_wanted(sections, section.name, section.is_default, section.is_in_all);
    if (wanted && (section.add != &Info::add_cpu || deps_.runtime.options().process)) {
      info.sections.push_back({section.name, {}, {}});
      (this->*section.add)(sample, info.sections.back());
    }
  }
  return info;
}

MemoryFigures Info::memory_figures() const {
  const auto& options = deps_.runtime.options();
  const auto process = options.process ? options.process() : ProcessFigures();
  auto& limit = deps_.eviction.limit;
  limit.refresh_all();
  return {.resident = process.resident_bytes,
          .peak_resident = std::max(process.resident_bytes, process.peak_resident_bytes),
          .dataset = deps_.memory.used(),
          .clients = deps_.sessions.memory().used(),
          .logical = limit.total().bytes,
          .keys = limit.total().keys,
          .is_above_budget = deps_.memory.is_exceeded(),
          .is_at_maxmemory = std::ranges::any_of(limit.pools(), [](const auto& item) {
            return item.second->bytes() != 0 && item.second->total().bytes >= item.second->bytes();
          })};
}

void Info::reset_statistics() {
  deps_.statistics.reset(expired_keys(), lazily_freed_objects(deps_.partitions));
  deps_.levels.reset_refusals();
  deps_.eviction.counter.reset();
}

std::uint64_t Info::expired_keys() const {
  std::uint64_t expired = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    expired += partition->machine().expired();
  }
  return expired;
}

void Info::add_server(const Sample& sample, status::Section& out) const {
  const auto& runtime = deps_.runtime;
  const auto uptime = runtime.now().mono - runtime.started();
  out.fields = {
      {"redis_version", kRedisVersion},
      {"kvorum_version", runtime.options().version},
      {"redis_mode", sample.cluster_client != nullptr ? "cluster" : "standalone"},
      {"process_id", sample.process.id},
      {"tcp_port", runtime.options().resp_port},
      {"uptime_in_seconds", uptime / 1s},
      {"uptime_in_days", uptime / std::chrono::days(1)},
      {"os", "Linux"},
      {"arch_bits", 8 * sizeof(void*)},
      {"multiplexing_api", "epoll"},
      {"run_id", sha1_hex(std::to_string(runtime.client_id().value()))},
      {"server_time_usec", 1000 * runtime.now().wall.value()},
  };
}

void Info::add_clients(const Sample& sample, status::Section& out) const {
  out.fields = {
      {"connected_clients", sample.clients.connected},
      {"maxclients", sample.clients.limit},
      {"blocked_clients", deps_.sessions.count_listening()},
      {"pubsub_clients", deps_.pubsub.subscriptions.clients()},
      {"tracking_clients", deps_.pubsub.tracking.clients()},
  };
}

void Info::add_memory(const Sample& sample, status::Section& out) const {
  const auto leaderless = deps_.leaderless.core().stats();
  auto cold = leaderless.cold;
  auto fetches = leaderless.fetches;
  std::size_t scripts = 0;
  std::size_t awaiting_free = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    awaiting_free += partition->machine().table().awaiting_free();
    scripts += partition->machine().scripts().text_count();
    cold += partition->machine().cold();
    fetches += partition->cold().fetches();
  }
  const auto resident = sample.process.resident_bytes;
  const auto peak = std::max(resident, sample.process.peak_resident_bytes);
  auto& limit = deps_.eviction.limit;
  limit.refresh_all();
  const auto& pool = limit.pool_of(sample.selected);
  const auto& clients = deps_.sessions.memory();
  const auto plan = deps_.memory.plan();
  const auto& options = deps_.runtime.options();
  const bool has_budget = options.memory_budget != 0;
  const auto freed_before = deps_.statistics.counters().lazily_freed_before;
  const auto freed = std::max(lazily_freed_objects(deps_.partitions), freed_before) - freed_before;
  out.fields = {
      {"used_memory", pool.total().bytes},
      {"used_memory_rss", resident},
      {"used_memory_dataset", deps_.memory.used()},
      {"memory_budget", deps_.runtime.options().memory_budget},
      {"used_memory_keys", deps_.memory.key_and_index_bytes()},
      {"key_memory_limit", deps_.memory.key_limit()},
      {"key_memory_of_keyspace", deps_.keys.bytes_of(sample.selected)},
      {"key_memory_evicts", deps_.keys.own().evicts},
      {"key_memory_awaited_node", deps_.keys.own().awaited.value()},
      {"workers_paused", deps_.workers.paused_keyspaces()},
      {"used_memory_work", deps_.memory.work().used()},
      {"work_memory_limit",
       has_budget ? work_memory_limit(options.memory_share, options.memory_budget) : 0},
      {"fixed_memory", has_budget ? plan.fixed_bytes() : 0},
      {"memory_share", deps_.runtime.options().memory_share},
      {"cold_rows", cold},
      {"cold_row_fetches", fetches},
      {"memory_above_budget", deps_.memory.is_exceeded()},
      {"used_memory_human", human_size(pool.total().bytes)},
      {"used_memory_rss_human", human_size(resident)},
      {"used_memory_peak", peak},
      {"used_memory_peak_human", human_size(peak)},
      {"used_memory_logical", limit.total().bytes},
      {"number_of_cached_scripts", scripts},
      {"lazyfree_pending_objects", awaiting_free},
      {"lazyfreed_objects", freed},
      {"maxmemory", pool.bytes()},
      {"maxmemory_human", human_size(pool.bytes())},
      {"maxmemory_policy", pool.policy().name},
      {"maxmemory_clients", clients.limit() == SIZE_MAX ? 0 : clients.limit()},
      {"mem_clients_normal", clients.used()},
  };
  for (std::size_t i = 0; i < kClientMemoryFields.size(); ++i) {
    out.fields.emplace_back(kClientMemoryFields[i], clients.used(static_cast<MemoryKind>(i)));
  }
}

void Info::add_limits(const Sample&, status::Section& out) const {
  auto& limit = deps_.eviction.limit;
  limit.refresh_all();
  out.fields = {{"shared_used_memory", limit.shared().total().bytes},
                {"shared_maxmemory", limit.shared().bytes()},
                {"shared_maxmemory_policy", limit.shared().policy().name}};
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (keyspace.leaderless()) {
      continue;
    }
    const auto& pool = limit.pool_of(keyspace.id);
    status::Fields fields{{"keyspace", keyspace.name},
                          {"scope", keyspace.maxmemory ? "own" : "shared"},
                          {"used_memory", limit.usage_of(keyspace).bytes},
                          {"maxmemory", pool.bytes()},
                          {"maxmemory_policy", pool.policy().name},
                          {"evicted_keys", deps_.eviction.counter.of(keyspace)}};
    out.records.push_back(
        {status::kLimitRecord, std::to_string(keyspace.id.value()), std::move(fields)});
  }
}

void Info::add_persistence(const Sample&, status::Section& out) const {
  out.fields = deps_.saves.fields();
}

void Info::add_stats(const Sample& sample, status::Section& out) const {
  const auto& counters = deps_.statistics.counters();
  const auto& clients = sample.clients;
  std::uint64_t errors = 0;
  for (const auto count : clients.errors) {
    errors += count;
  }
  const auto expired = std::max(expired_keys(), counters.expired_before) - counters.expired_before;
  const auto& topics = deps_.pubsub.subscriptions.table();
  const auto& tracking = deps_.pubsub.tracking;
  out.fields = {
      {"instantaneous_ops_per_sec", deps_.statistics.commands_per_second()},
      {"total_connections_received", clients.accepted},
      {"total_commands_processed", counters.commands},
      {"total_net_input_bytes", clients.bytes_in},
      {"total_net_output_bytes", clients.bytes_out},
      {"rejected_connections", clients.refused + deps_.quotas.rejected_connections()},
      {"expired_keys", expired},
      {"evicted_keys", deps_.eviction.counter.total()},
      {"keyspace_hits", counters.lookups.hits},
      {"keyspace_misses", counters.lookups.misses},
      {"total_error_replies", errors},
      {"peer_messages_sent", counters.messages_sent},
      {"peer_bytes_sent", counters.peer_bytes},
      {"disk_syncs", counters.syncs},
      {"longest_iteration_usec", clients.longest_iteration / std::chrono::microseconds(1)},
      {"longest_iteration_cpu_usec", clients.longest_iteration_cpu / std::chrono::microseconds(1)},
      {"evicted_clients", deps_.sessions.memory().evictions()},
      {"client_memory_refusals", deps_.sessions.memory().refusals()},
      {"pubsub_channels", topics.of(TopicKind::kChannel).size()},
      {"pubsub_patterns", topics.of(TopicKind::kPattern).size()},
      {"pubsubshard_channels", topics.of(TopicKind::kShard).size()},
      {"pubsub_disconnections", deps_.pubsub.subscriptions.disconnections()},
      {"tracking_total_keys", tracking.table().keys()},
      {"tracking_total_items", tracking.table().items()},
      {"tracking_total_prefixes", tracking.prefixes()},
  };
}

void Info::add_replication(const Sample& sample, status::Section& out) const {
  std::uint64_t applied = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    applied += partition->machine().applied().value();
  }
  for (const auto& [id, group] : deps_.groups.all()) {
    applied += deps_.partitions.find(id) == nullptr ? group.applied.value() : 0;
  }
  const auto* client = sample.cluster_client;
  const auto master = client != nullptr ? deps_.slots.master() : NodeId();
  const auto listed =
      client != nullptr ? deps_.slots.replicas() : deps_.membership.connected_nodes();
  // Clients WAIT for connected_slaves, so it counts only the copies that each of their writes gets.
  const auto copies = deps_.groups.reachable_copies(sample.selected);
  out.fields = {{"role", master ? "slave" : "master"},
                {"connected_slaves", std::min(listed.size(), copies)},
                {"master_repl_offset", applied}};
  if (client == nullptr) {
    return;
  }
  const auto socket = deps_.sessions.connections().socket(client->id);
  for (std::size_t i = 0; i < std::min(listed.size(), copies); ++i) {
    const auto address = deps_.slots.endpoint(listed[i], socket.local_address);
    out.records.push_back({"slave",
                           std::to_string(i),
                           {{"ip", address.host}, {"port", address.port}, {"state", "online"}}});
  }
  if (master) {
    const auto address = deps_.slots.endpoint(master, socket.local_address);
    out.fields.emplace_back("master_host", address.host);
    out.fields.emplace_back("master_port", address.port);
    out.fields.emplace_back("master_link_status", deps_.membership.is_up(master) ? "up" : "down");
  }
}

void Info::add_cpu(const Sample& sample, status::Section& out) const {
  out.fields = {{"used_cpu_sys", to_seconds(sample.process.cpu_system)},
                {"used_cpu_user", to_seconds(sample.process.cpu_user)}};
}

void Info::add_commands(const Sample&, status::Section& out) const {
  out.records = deps_.statistics.commands().records();
}

void Info::add_cluster(const Sample& sample, status::Section& out) const {
  out.fields.emplace_back("cluster_enabled", sample.cluster_client != nullptr ? 1 : 0);
}

void Info::add_errors(const Sample& sample, status::Section& out) const {
  const auto& counts = sample.clients.errors;
  std::map<ByteView, std::uint64_t> by_word;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    if (counts[i] > 0) {
      by_word[resp_code(static_cast<ErrorCode>(i))] += counts[i];
    }
  }
  for (const auto& [code, count] : counts.script_codes) {
    by_word[resp_code(ErrorCode::kScript)] -= count;
    by_word[code] += count;
  }
  std::erase_if(by_word, [](const auto& item) { return item.second == 0; });
  for (const auto& [word, count] : by_word) {
    out.records.push_back({status::kErrorRecord, std::string(word), {{"count", count}}});
  }
}

void Info::add_keyspaces(const Sample& sample, status::Section& out) const {
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    std::size_t keys = 0;
    std::size_t expiring_hashes = 0;
    Expiring expiring;
    for (const auto id : partitions_of(keyspace)) {
      if (sample.cluster_client != nullptr &&
          (keyspace.id != KeyspaceId() ||
           (deps_.slots.is_sharded() && !deps_.slots.history().covers(id)))) {
        continue;
      }
      const auto* partition = deps_.partitions.find(id);
      if (const auto* reported = deps_.groups.find_remote(id)) {
        const auto ttls = reported->ttls.value_or(GroupReport::Ttls());
        keys += reported->keys;
        expiring.add(ttls.keys);
        expiring_hashes += ttls.hashes;
      } else if (partition != nullptr) {
        keys += partition->machine().size();
        expiring.add(partition->machine().expiring());
        expiring_hashes += partition->machine().expiring_hashes();
      } else if (const auto* table = deps_.leaderless.core().table(id)) {
        keys += table->rows() - table->tombstones();
        expiring.add(table->expiring());
      }
    }
    if (keys > 0) {
      status::Fields fields{{"keys", keys},
                            {"expires", expiring.rows()},
                            {"avg_ttl", expiring.mean_ms(deps_.clock.now().wall)}};
      // Some parsers written for Redis 7.2 reject a fourth field, so it appears only when needed.
      if (expiring_hashes > 0) {
        fields.emplace_back("subexpiry", expiring_hashes);
      }
      out.records.push_back({"db", std::to_string(keyspace.id.value()), std::move(fields)});
    }
  }
}

void Info::add_node(const Sample& sample, status::Section& out) const {
  std::uint64_t lag = 0;
  std::uint64_t elections = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    lag += partition->lag();
    elections += partition->group().elections();
  }
  out.fields = {
      {"node", deps_.runtime.self().value()},
      {"voter", is_voter()},
      {"reads", deps_.readiness.state(false)},
      {"writes", deps_.readiness.state(true)},
      {"lag", lag},
      {"elections", elections},
      {"clock_ahead_ms", deps_.clock.ahead_ms()},
      {"open_to_network", deps_.users.is_open_to_network()},
      {"read_usec", deps_.statistics.reads().histogram()},
      {"write_usec", deps_.statistics.writes().histogram()},
      {"peer_port_unauthenticated", deps_.peer_access.is_open_to_network()},
      {"failed_logins", deps_.logins.failures()},
      {"voter_expected", is_meant_to_vote()},
      {"disk_lost", deps_.voter_recovery.is_voteless()},
      {"disk_sync_usec", deps_.statistics.syncs().histogram()},
      {"disk_stalled", deps_.disk.is_stalled()},
      {"disk_unwritten", deps_.disk.bytes()},
  };
  if (const auto error_ms = deps_.clock.error_ms()) {
    out.fields.emplace_back("clock_error_ms", *error_ms);
  }
  add_cluster_state(out.fields);
  if (const auto expiry = deps_.sessions.connections().certificate_expiry()) {
    out.fields.emplace_back("tls_certificate_expiry", expiry->value() / 1000);
    out.fields.emplace_back("unencrypted_clients", sample.clients.unencrypted);
  }
  if (const auto& figures = sample.process; deps_.runtime.options().process) {
    out.fields.emplace_back("process_start_seconds", figures.start_seconds);
    out.fields.emplace_back("open_files", figures.open_files);
    if (figures.free_bytes) {
      out.fields.emplace_back("disk_free", *figures.free_bytes);
      out.fields.emplace_back("disk_reserve", figures.reserve_bytes);
    }
  }
}

void Info::add_cluster_state(status::Fields& fields) const {
  const auto& table = deps_.metadata.keyspaces();
  const auto last_backup = last_backup_time(deps_.partitions.group0().machine());
  fields.emplace_back("cluster_id",
                      fmt::format("{:016x}", deps_.runtime.options().cluster.value()));
  fields.emplace_back("cluster_version", deps_.version.current());
  fields.emplace_back("members", deps_.membership.nodes().size());
  fields.emplace_back("member_list_version", table.members.version);
  fields.emplace_back("membership_changing", table.members.version != 0 && is_changing(table));
  fields.emplace_back("last_backup_time", last_backup.value_or(WallMs()).value() / 1000);
  const auto history = history_time(deps_.partitions.group0().machine());
  fields.emplace_back("history_time", history.value_or(WallMs()).value() / 1000);
}

void Info::add_health(const Sample&, status::Section& out) const {
  deps_.eviction.limit.refresh_all();
  out = status::to_section(deps_.health.assess());
}

void Info::add_events(const Sample&, status::Section& out) const {
  out = status::to_section(deps_.health.events());
}

bool Info::has_placed_seat(const Partition& partition) const {
  return deps_.metadata.is_placed(partition.id()) && partition.is_resident() &&
         has_node(deps_.groups.wanted_voters(partition.id()), deps_.runtime.self());
}

bool Info::is_meant_to_vote() const {
  return deps_.metadata.votes(deps_.runtime.self()) ||
         deps_.partitions.any([this](const Partition& one) { return has_placed_seat(one); });
}

bool Info::is_voter() const {
  return deps_.metadata.registered().contains(deps_.runtime.self()) &&
         !deps_.voter_recovery.is_voteless() && is_meant_to_vote() &&
         !deps_.partitions.any([this](const Partition& one) {
           return has_placed_seat(one) && !one.raft().has_committed_vote();
         });
}

}  // namespace kvorum::node
