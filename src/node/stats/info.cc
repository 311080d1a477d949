#include "node/stats/info.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>

#include "base/ascii.h"
#include "base/sha1.h"
#include "kv/storage/table.h"
#include "model/expiring.h"
#include "model/partitions.h"

namespace kvorum::node {
namespace {

double to_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

std::string human_size(std::uint64_t bytes) {
  auto size = static_cast<double>(bytes);
  const char* unit = "BKMGTPE";
  for (; size >= 1024; size /= 1024) {
    ++unit;
  }
  return fmt::format("{:.{}f}{}", size, *unit == 'B' ? 0 : 2, *unit);
}

}  // namespace

std::string Info::text(Args sections) const {
  struct Section {
    ByteView name;
    void (Info::*add)(const Sample& sample, std::string& text) const;
    bool is_default = true;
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
      {"Topology", &Info::add_topology, false},
      {"Staleness", &Info::add_staleness, false},
  };
  const Sample sample{
      deps_.runtime.options().process ? deps_.runtime.options().process() : ProcessFigures(),
      deps_.sessions.connections().figures()};
  std::string text;
  for (const auto& section : kSections) {
    const bool wanted = (sections.empty() && section.is_default) ||
                        std::any_of(sections.begin(), sections.end(), [&](ByteView word) {
                          return same_word(word, "ALL") ||
                                 (section.is_default && same_word(word, "DEFAULT")) ||
                                 same_word(word, "EVERYTHING") || same_word(word, section.name);
                        });
    if (wanted && (section.add != &Info::add_cpu || deps_.runtime.options().process)) {
      text += fmt::format("{}# {}\r\n", text.empty() ? "" : "\r\n", section.name);
      (this->*section.add)(sample, text);
    }
  }
  return text;
}

void Info::reset_statistics() {
  deps_.statistics.reset(expired_keys());
  deps_.eviction.evictor.reset_statistics();
}

std::uint64_t Info::expired_keys() const {
  std::uint64_t expired = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    expired += partition->machine().expired();
  }
  return expired;
}

void Info::add_server(const Sample& sample, std::string& text) const {
  const auto& runtime = deps_.runtime;
  const auto uptime = runtime.now().mono - runtime.started();
  text += fmt::format(
      "redis_version:7.2.0\r\nkvorum_version:{}\r\nredis_mode:standalone\r\nprocess_id:{}\r\n"
      "tcp_port:{}\r\nuptime_in_seconds:{}\r\nuptime_in_days:{}\r\n"
      "os:Linux\r\narch_bits:{}\r\nmultiplexing_api:epoll\r\nrun_id:{}\r\nserver_time_usec:{}\r\n",
      runtime.options().version, sample.process.id, runtime.options().resp_port, uptime / 1s,
      uptime / std::chrono::days(1), 8 * sizeof(void*),
      sha1_hex(std::to_string(runtime.client_id().value())), 1000 * runtime.now().wall.value());
}

void Info::add_clients(const Sample& sample, std::string& text) const {
  const auto blocked = std::count_if(deps_.sessions.begin(), deps_.sessions.end(),
                                     [](const auto& entry) { return is_blocked(*entry.second); });
  text += fmt::format("connected_clients:{}\r\nmaxclients:{}\r\nblocked_clients:{}\r\n",
                      sample.clients.connected, sample.clients.limit, blocked);
  text += fmt::format("pubsub_clients:{}\r\ntracking_clients:{}\r\n",
                      deps_.pubsub.subscriptions.clients(), deps_.pubsub.tracking.clients());
}

void Info::add_memory(const Sample& sample, std::string& text) const {
  const auto leaderless = deps_.leaderless.core().stats();
  auto cold = leaderless.cold;
  auto fetches = leaderless.fetches;
  for (const auto& [id, partition] : deps_.partitions) {
    cold += partition->machine().cold();
    fetches += partition->cold().fetches();
  }
  const auto resident = sample.process.resident_bytes;
  text += fmt::format(
      "used_memory:{}\r\nused_memory_rss:{}\r\nused_memory_dataset:{}\r\n"
      "memory_budget:{}\r\ncold_rows:{}\r\ncold_row_fetches:{}\r\n"
      "memory_above_budget:{:d}\r\n",
      resident, resident, deps_.memory.used(), deps_.runtime.options().memory_budget, cold, fetches,
      deps_.memory.is_exceeded());
  const auto peak = std::max(resident, sample.process.peak_resident_bytes);
  auto& limit = deps_.eviction.limit;
  limit.refresh();
  text += fmt::format(
      "used_memory_human:{0}\r\nused_memory_rss_human:{0}\r\nused_memory_peak:{1}\r\n"
      "used_memory_peak_human:{2}\r\nused_memory_logical:{3}\r\nmaxmemory:{4}\r\n"
      "maxmemory_human:{5}\r\nmaxmemory_policy:{6}\r\n",
      human_size(resident), peak, human_size(peak), limit.total().bytes, limit.bytes(),
      human_size(limit.bytes()), limit.policy().name);
  const auto& clients = deps_.sessions.memory();
  text += fmt::format("maxmemory_clients:{}\r\nmem_clients_normal:{}\r\n",
                      clients.limit() == SIZE_MAX ? 0 : clients.limit(), clients.used());
  for (std::size_t i = 0; i < kMemoryKindNames.size(); ++i) {
    text += fmt::format("mem_clients_{}:{}\r\n", kMemoryKindNames[i],
                        clients.used(static_cast<MemoryKind>(i)));
  }
}

void Info::add_persistence(const Sample&, std::string& text) const {
  text += "loading:0\r\nrdb_bgsave_in_progress:0\r\naof_enabled:1\r\naof_rewrite_in_progress:0\r\n";
}

void Info::add_stats(const Sample& sample, std::string& text) const {
  const auto& counters = deps_.statistics.counters();
  const auto& clients = sample.clients;
  std::uint64_t errors = 0;
  for (const auto count : clients.errors) {
    errors += count;
  }
  const auto expired = std::max(expired_keys(), counters.expired_before) - counters.expired_before;
  text += fmt::format("instantaneous_ops_per_sec:{}\r\n", deps_.statistics.commands_per_second());
  text += fmt::format(
      "total_connections_received:{}\r\ntotal_commands_processed:{}\r\n"
      "total_net_input_bytes:{}\r\ntotal_net_output_bytes:{}\r\nrejected_connections:{}\r\n"
      "expired_keys:{}\r\nevicted_keys:{}\r\nkeyspace_hits:{}\r\nkeyspace_misses:{}\r\n"
      "total_error_replies:{}\r\npeer_messages_sent:{}\r\npeer_bytes_sent:{}\r\ndisk_syncs:{}\r\n",
      clients.accepted, counters.commands, clients.bytes_in, clients.bytes_out,
      clients.refused + deps_.quotas.rejected_connections(), expired,
      deps_.eviction.evictor.evicted(), counters.hits, counters.misses, errors,
      counters.messages_sent, counters.peer_bytes, counters.syncs);
  text += fmt::format("evicted_clients:{}\r\nclient_memory_refusals:{}\r\n",
                      deps_.sessions.memory().evictions(), deps_.sessions.memory().refusals());
  const auto& topics = deps_.pubsub.subscriptions.table();
  const auto& tracking = deps_.pubsub.tracking;
  text += fmt::format(
      "pubsub_channels:{}\r\npubsub_patterns:{}\r\npubsubshard_channels:{}\r\n"
      "pubsub_disconnections:{}\r\ntracking_total_keys:{}\r\ntracking_total_items:{}\r\n"
      "tracking_total_prefixes:{}\r\n",
      topics.of(TopicKind::kChannel).size(), topics.of(TopicKind::kPattern).size(),
      topics.of(TopicKind::kShard).size(), deps_.pubsub.subscriptions.disconnections(),
      tracking.table().keys(), tracking.table().items(), tracking.prefixes());
}

void Info::add_replication(const Sample&, std::string& text) const {
  text +=
      fmt::format("role:master\r\nconnected_slaves:{}\r\n", deps_.membership.nodes().size() - 1);
}

void Info::add_cpu(const Sample& sample, std::string& text) const {
  text += fmt::format("used_cpu_sys:{:.6f}\r\nused_cpu_user:{:.6f}\r\n",
                      to_seconds(sample.process.cpu_system), to_seconds(sample.process.cpu_user));
}

void Info::add_commands(const Sample&, std::string& text) const {
  text += deps_.statistics.commands().text();
}

void Info::add_cluster(const Sample&, std::string& text) const { text += "cluster_enabled:0\r\n"; }

void Info::add_errors(const Sample& sample, std::string& text) const {
  const auto& counts = sample.clients.errors;
  std::map<ByteView, std::uint64_t> by_word;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    if (counts[i] > 0) {
      by_word[resp_code(static_cast<ErrorCode>(i))] += counts[i];
    }
  }
  for (const auto& [word, count] : by_word) {
    text += fmt::format("errorstat_{}:count={}\r\n", word, count);
  }
}

void Info::add_keyspaces(const Sample&, std::string& text) const {
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    std::size_t keys = 0;
    std::size_t expiring_hashes = 0;
    Expiring expiring;
    for (const auto id : partitions_of(keyspace)) {
      if (!keyspace.leaderless()) {
        keys += deps_.partitions.at(id).machine().size();
        expiring.add(deps_.partitions.at(id).machine().expiring());
        expiring_hashes += deps_.partitions.at(id).machine().expiring_hashes();
      } else if (const auto* table = deps_.leaderless.core().table(id)) {
        keys += table->rows() - table->tombstones();
        expiring.add(table->expiring());
      }
    }
    if (keys > 0) {
      text += fmt::format("db{}:keys={},expires={},avg_ttl={}", keyspace.id.value(), keys,
                          expiring.rows(), expiring.mean_ms(deps_.clock.now().wall));
      // Some parsers written for Redis 7.2 reject a fourth field, so it appears only when needed.
      text += expiring_hashes > 0 ? fmt::format(",subexpiry={}\r\n", expiring_hashes) : "\r\n";
    }
  }
}

void Info::add_node(const Sample& sample, std::string& text) const {
  std::uint64_t lag = 0;
  std::uint64_t elections = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    lag += partition->lag();
    elections += partition->group().elections();
  }
  text += fmt::format(
      "node:{}\r\nvoter:{:d}\r\nreads:{}\r\nwrites:{}\r\nlag:{}\r\nelections:{}\r\n"
      "clock_ahead_ms:{}\r\nopen_to_network:{:d}\r\nread_usec:{}\r\nwrite_usec:{}\r\n",
      deps_.runtime.self().value(), is_voter(), deps_.readiness.state(false),
      deps_.readiness.state(true), lag, elections, deps_.clock.ahead_ms(),
      deps_.users.is_open_to_network(), deps_.statistics.reads().text(),
      deps_.statistics.writes().text());
  text += fmt::format("peer_port_unauthenticated:{:d}\r\nfailed_logins:{}\r\n",
                      deps_.runtime.options().open_peer_port, deps_.logins.failures());
  if (const auto expiry = deps_.sessions.connections().certificate_expiry()) {
    text += fmt::format("tls_certificate_expiry:{}\r\nunencrypted_clients:{}\r\n",
                        expiry->value() / 1000, deps_.sessions.connections().figures().unencrypted);
  }
  if (const auto& figures = sample.process; deps_.runtime.options().process) {
    text += fmt::format("process_start_seconds:{}\r\nopen_files:{}\r\n", figures.start_seconds,
                        figures.open_files);
    if (figures.free_bytes) {
      text += fmt::format("disk_free:{}\r\ndisk_reserve:{}\r\n", *figures.free_bytes,
                          figures.reserve_bytes);
    }
  }
}

bool Info::is_voter() const {
  return deps_.metadata.registered().contains(deps_.runtime.self()) &&
         !deps_.voter_recovery.is_voteless() && deps_.metadata.votes(deps_.runtime.self());
}

}  // namespace kvorum::node
