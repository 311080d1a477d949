// INFO: figures since the start, and the node's state. Names and sections are those of Redis, whose
// tools read them; what Redis has no word for stands in the section Kvorum.
#include <fmt/format.h>

#include <map>

#include "base/ascii.h"
#include "model/expiring.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

double to_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

}  // namespace

// All sections, if none is named.
std::string Replica::info(std::span<const ByteView> sections) const {
  struct Section {
    ByteView name;
    void (Replica::*tell)(const Seen& seen, std::string& text) const;
  };
  static constexpr Section kSections[] = {
      {"Server", &Replica::tell_server},
      {"Clients", &Replica::tell_clients},
      {"Memory", &Replica::tell_memory},
      {"Persistence", &Replica::tell_persistence},
      {"Stats", &Replica::tell_stats},
      {"Replication", &Replica::tell_replication},
      {"CPU", &Replica::tell_cpu},
      {"Errorstats", &Replica::tell_errors},
      {"Keyspace", &Replica::tell_keyspaces},
      {"Kvorum", &Replica::tell_node},
  };
  const Seen seen{options_.process ? options_.process() : ProcessFigures(), connections_.figures()};
  std::string text;
  for (const auto& section : kSections) {
    const bool wanted = sections.empty() ||
                        std::any_of(sections.begin(), sections.end(), [&section](ByteView word) {
                          return same_word(word, "ALL") || same_word(word, "DEFAULT") ||
                                 same_word(word, "EVERYTHING") || same_word(word, section.name);
                        });
    if (wanted && (section.tell != &Replica::tell_cpu || options_.process)) {
      text += fmt::format("{}# {}\r\n", text.empty() ? "" : "\r\n", section.name);
      (this->*section.tell)(seen, text);
    }
  }
  return text;
}

void Replica::tell_server(const Seen& seen, std::string& text) const {
  text += fmt::format(
      "redis_version:7.2.0\r\nkvorum_version:{}\r\nredis_mode:standalone\r\nprocess_id:{}\r\n"
      "tcp_port:{}\r\nuptime_in_seconds:{}\r\n",
      options_.version, seen.process.id, options_.resp_port,
      std::chrono::duration_cast<std::chrono::seconds>(now_.mono - started_).count());
}

void Replica::tell_clients(const Seen& seen, std::string& text) const {
  text += fmt::format("connected_clients:{}\r\nmaxclients:{}\r\nblocked_clients:0\r\n",
                      seen.clients.connected, seen.clients.limit);
}

void Replica::tell_memory(const Seen& seen, std::string& text) const {
  const auto leaderless = leaderless_.core().stats();
  auto cold = leaderless.cold;
  auto fetches = leaderless.fetches;
  for (const auto& [id, partition] : partitions_) {
    cold += partition->machine().cold();
    fetches += partition->fetches();
  }
  const auto resident = seen.process.resident_bytes;
  text += fmt::format(
      "used_memory:{}\r\nused_memory_rss:{}\r\nused_memory_dataset:{}\r\nmaxmemory:0\r\n"
      "maxmemory_policy:noeviction\r\nmemory_budget:{}\r\ncold_rows:{}\r\ncold_row_fetches:{}\r\n"
      "memory_above_budget:{:d}\r\n",
      resident, resident, memory_bytes(), options_.memory_budget, cold, fetches, is_above_budget());
}

void Replica::tell_persistence(const Seen&, std::string& text) const {
  text += "loading:0\r\nrdb_bgsave_in_progress:0\r\naof_enabled:1\r\naof_rewrite_in_progress:0\r\n";
}

void Replica::tell_stats(const Seen& seen, std::string& text) const {
  const auto& clients = seen.clients;
  std::uint64_t errors = 0;
  for (const auto count : clients.errors) {
    errors += count;
  }
  std::uint64_t expired = 0;
  for (const auto& [id, partition] : partitions_) {
    expired += partition->machine().expired();
  }
  text += fmt::format(
      "total_connections_received:{}\r\ntotal_commands_processed:{}\r\n"
      "total_net_input_bytes:{}\r\ntotal_net_output_bytes:{}\r\nrejected_connections:{}\r\n"
      "expired_keys:{}\r\nevicted_keys:0\r\nkeyspace_hits:{}\r\nkeyspace_misses:{}\r\n"
      "total_error_replies:{}\r\npeer_messages_sent:{}\r\npeer_bytes_sent:{}\r\ndisk_syncs:{}\r\n",
      clients.accepted, commands_, clients.bytes_in, clients.bytes_out,
      clients.refused + crowded_out_, expired, hits_, misses_, errors, messages_sent_, peer_bytes_,
      syncs_);
}

void Replica::tell_replication(const Seen&, std::string& text) const {
  text += fmt::format("role:master\r\nconnected_slaves:{}\r\n", options_.members.size() - 1);
}

void Replica::tell_cpu(const Seen& seen, std::string& text) const {
  text += fmt::format("used_cpu_sys:{:.6f}\r\nused_cpu_user:{:.6f}\r\n",
                      to_seconds(seen.process.cpu_system), to_seconds(seen.process.cpu_user));
}

// Several codes of ours may have the same word.
void Replica::tell_errors(const Seen& seen, std::string& text) const {
  const auto& counts = seen.clients.errors;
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

// Tombstones are no keys; what has expired is one until it is forgotten.
void Replica::tell_keyspaces(const Seen&, std::string& text) const {
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    std::size_t keys = 0;
    Expiring expiring;
    for (const auto id : partitions_of(keyspace)) {
      if (!keyspace.leaderless()) {
        keys += find(id)->machine().size();
        expiring.add(find(id)->machine().expiring());
      } else if (const auto* table = leaderless_.core().table(id)) {
        keys += table->rows() - table->tombstones();
        expiring.add(table->expiring());
      }
    }
    if (keys > 0) {
      text += fmt::format("db{}:keys={},expires={},avg_ttl={}\r\n", keyspace.id.value(), keys,
                          expiring.rows(), expiring.mean_ms(common(now_).wall));
    }
  }
}

void Replica::tell_node(const Seen& seen, std::string& text) const {
  std::uint64_t lag = 0;
  std::uint64_t elections = 0;
  for (const auto& [id, partition] : partitions_) {
    lag += partition->lag();
    elections += partition->elections();
  }
  text += fmt::format(
      "node:{}\r\nvoter:{:d}\r\nreads:{}\r\nwrites:{}\r\nlag:{}\r\nelections:{}\r\n"
      "clock_ahead_ms:{}\r\nopen_to_network:{:d}\r\nread_usec:{}\r\nwrite_usec:{}\r\n",
      options_.self.value(), may_vote(), readiness(false), readiness(true), lag, elections,
      clock_ahead_ms_, is_open_to_network(), reads_.text(), writes_.text());
  text += fmt::format("peer_port_unauthenticated:{:d}\r\nfailed_logins:{}\r\n",
                      options_.open_peer_port, login_log_.total());
  if (const auto& figures = seen.process; options_.process) {
    text += fmt::format("process_start_seconds:{}\r\nopen_files:{}\r\n", figures.start_seconds,
                        figures.open_files);
    if (figures.free_bytes) {
      text += fmt::format("disk_free:{}\r\ndisk_reserve:{}\r\n", *figures.free_bytes,
                          figures.reserve_bytes);
    }
  }
}

}  // namespace kvorum::node
