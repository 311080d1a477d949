// The flags of kvorum server.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "app/common/config/discovery_ports.h"
#include "app/common/config/environment.h"
#include "app/server/announce.h"
#include "app/server/joiner.h"
#include "app/server/links_start.h"
#include "app/server/peer_start.h"

namespace kvorum::app {

struct ServerFlags {
  std::optional<std::uint32_t> course_id;  // the argument ID
  std::uint32_t node = 0;
  std::string config;
  std::string data;
  std::string bind;        // empty: the loopback address
  std::string bind_peers;  // empty: as `bind`; so is the next one
  std::string bind_http;
  std::string announce;
  Announcement announced;  // parsed from `announce`
  std::string zone;
  std::string unix_socket;
  std::string plain_user;
  std::vector<std::string> http_origins;
  std::string store;      // empty: as the configuration says
  std::string log_level;  // empty: as the configuration says
  // As the configuration says, unless named.
  std::optional<std::uint64_t> memory_budget_bytes;
  std::optional<std::uint32_t> io_threads;
  PerProtocol<std::optional<std::uint16_t>> more_ports;
  PerDiscoveryPort<std::optional<std::uint16_t>> discovery_ports;
  std::uint16_t probe_port = 0;  // 0: none
  bool init = false;
  std::vector<std::uint32_t> without;
  bool faults = false;
  bool verbose = false;
  bool preview = false;
  std::string trace;
  std::string record;  // the log of requests; empty: none
  MainWords main;
  // A delay file, which takes the place of `config`. Empty with `course_id`: the default servers.
  std::string links;
  std::optional<Duration> links_unit;
  std::optional<LinksStart> links_start;  // what --links has led to
  JoinFlags join;
  PeerFlags peers;
  std::optional<PeerStart> peer_start;  // what --peers has led to
  Environment environment{process_variables()};

  BindAddresses bind_addresses() const { return {bind, bind_http, bind_peers}; }
};

void add_server_flags(CLI::App* server, ServerFlags& flags);
// After parsing: fills in what follows from other flags. Throws CLI11's usage errors.
void complete_server_flags(ServerFlags& flags);

}  // namespace kvorum::app
