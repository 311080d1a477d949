// kvorum ready: reports in its exit code whether a node is ready, as /readyz does.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/asio/ip/host_name.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "app/common/address_flags.h"
#include "app/common/admin/admin.h"
#include "app/common/config/config.h"
#include "app/common/local_cluster/process.h"
#include "app/common/unit_flags.h"
#include "app/common/verbs.h"
#include "base/address.h"
#include "base/parse.h"
#include "client/connection.h"
#include "client/endpoint.h"
#include "health/decode.h"

namespace kvorum::app {
namespace {

constexpr Duration kReadyAttemptTimeout = 2s;
constexpr Duration kReadyRetryInterval = 100ms;

struct ReadyFlags {
  ClusterAddress address;
  bool reads = false;
  bool writes = false;
  Duration wait = 0s;

  // Empty: the server of this environment.
  std::string host() const {
    return address.has_host || !address.data.empty() ? address.endpoint.host : "";
  }
  std::optional<std::uint16_t> port() const {
    const bool is_selected = !address.data.empty() && !address.has_host;
    return address.has_port || is_selected ? std::optional(address.endpoint.port) : std::nullopt;
  }
};

// What the environment says about the address of its server.
struct OwnServer {
  std::string bind;
  std::string host;
  std::optional<std::uint16_t> port;
  std::vector<client::Endpoint> listed;  // nodes that it may be
  std::uint16_t default_port = client::Endpoint().port;
  bool binds_loopback = false;  // by default, whatever its host is
};

bool can_listen_on(const std::string& host) { return port_is_free(host, 0); }

Result<void> read_listed_nodes(const std::string& path, const Environment& environment,
                               OwnServer& own) {
  return load_config(path, environment, false).transform([&](const ClusterConfig& config) {
    const auto id = environment.find("node");
    for (const auto& node : config.nodes) {
      if (!id || *id == std::to_string(node.id.value())) {
        own.listed.push_back({node.host, node.resp_port});
      }
    }
    own.default_port = config.nodes.front().resp_port;
    own.binds_loopback = !environment.find("join");
  });
}

Result<OwnServer> describe_own_server(const ReadyFlags& flags, const Environment& environment) {
  OwnServer own;
  own.bind = unbracketed(environment.find("bind").value_or(""));
  own.port = flags.port();
  const auto named = flags.address.config_path();
  const auto path = named.empty() ? environment.find("config").value_or("") : named;
  if (auto read = path.empty() ? Result<void>() : read_listed_nodes(path, environment, own);
      !read) {
    return std::unexpected(std::move(read.error()));
  }
  if (own.binds_loopback) {  // such a server ignores the variables below
    return own;
  }
  own.host = unbracketed(environment.find("host").value_or(""));
  if (const auto text = environment.find("port"); text && !own.port) {
    own.port = parse_number<std::uint16_t>(*text);
    if (own.port.value_or(0) == 0) {
      return fail(ErrorCode::kConfig, "KVORUM_PORT: '{}' is not a port", *text);
    }
  }
  const bool has_peers = environment.find("peers").has_value();
  const char* const setting = has_peers ? "peers" : "join";
  for (const auto& text : split_list(environment.find(setting).value_or(""))) {
    const auto endpoint =
        parse_endpoint(text, own.port.value_or(own.default_port), variable_name(setting));
    if (!endpoint) {
      return std::unexpected(endpoint.error());
    }
    if (has_peers) {
      own.listed.push_back(*endpoint);
    } else if (path.empty()) {
      own.default_port = endpoint->port;  // a node that joins takes the member's
    }
  }
  return own;
}

// In the order in which to try them. All are on this machine, unless KVORUM_BIND is wrong.
std::vector<client::Endpoint> own_endpoints(const OwnServer& own) {
  const std::string loopback = client::Endpoint().host;
  const bool has_one_port = std::ranges::all_of(
      own.listed, [&](const auto& node) { return node.port == own.listed.front().port; });
  auto host = own.host;
  auto port = own.port.value_or(own.listed.empty() ? own.default_port : own.listed.front().port);
  if (own.bind.empty() || !has_one_port) {  // otherwise no name needs to be resolved
    const auto self = std::ranges::find_if(own.listed, [&](const client::Endpoint& node) {
      return own.port.value_or(node.port) == node.port &&
             (own.host.empty() ? can_listen_on(node.host) : node.host == own.host);
    });
    if (self != own.listed.end()) {
      host = self->host;
      port = self->port;
    }
  }
  if (!own.bind.empty()) {
    return {{is_wildcard_host(own.bind) ? loopback : own.bind, port}};
  }
  const bool is_known = !host.empty();
  if (boost::system::error_code ignored; !is_known) {
    host = boost::asio::ip::host_name(ignored);
  }
  if (host == loopback || !can_listen_on(host)) {
    return {{loopback, port}};
  }
  if (is_known && !own.binds_loopback) {
    return {{host, port}};
  }
  return {{host, port}, {loopback, port}};
}

// KV.READY needs no login, so a wrong or outdated password cannot make a node look unready.
Result<void> check_readiness(client::Connection& connection, const ReadyFlags& flags) {
  return connection.send("*1\r\n$8\r\nKV.READY\r\n", kReadyAttemptTimeout)
      .and_then([&] { return connection.receive(kReadyAttemptTimeout); })
      .and_then([&](const wire::Reply& reply) -> Result<void> {
        const auto state =
            reply.is_error() ? status::Readiness() : status::decode_readiness(reply.text);
        const bool ready = flags.reads    ? state.serves_reads()
                           : flags.writes ? state.serves_writes()
                                          : state.is_ready();
        if (!ready) {
          return fail(ErrorCode::kBusy, "{} reports {}", client::to_string(connection.endpoint()),
                      reply.text);
        }
        return {};
      });
}

Result<void> ask_first_reachable(const std::vector<client::Endpoint>& endpoints,
                                 const ReadyFlags& flags) {
  auto trust = client::find_trust();
  if (trust) {  // a certificate rarely names the address at which a node is reached locally
    trust->checks_host_name = !flags.host().empty();
  }
  std::string causes;
  for (const auto& endpoint : endpoints) {
    auto connection = client::Connection::open(endpoint, trust, kReadyAttemptTimeout);
    if (connection) {
      return check_readiness(*connection, flags);
    }
    causes += (causes.empty() ? "" : "; ") + connection.error().detail;
  }
  return fail(ErrorCode::kIo, "{}", causes);
}

int run_ready(ReadyFlags& flags) {
  const auto own = resolve_address(flags.address).and_then([&] {
    return describe_own_server(flags, Environment(process_variables()));
  });
  if (!own) {
    return report(own.error());
  }
  const auto named = parse_endpoint(
      flags.host(),
      own->port.value_or(own->listed.empty() ? own->default_port : own->listed[0].port), "--host");
  if (!flags.host().empty() && !named) {
    return report(named.error());
  }
  const auto deadline = std::chrono::steady_clock::now() + flags.wait;
  for (;; std::this_thread::sleep_for(kReadyRetryInterval)) {
    const auto ready = ask_first_reachable(
        flags.host().empty() ? own_endpoints(*own) : std::vector{*named}, flags);
    if (ready) {
      fmt::print("ready\n");
      return kOk;
    }
    if (std::chrono::steady_clock::now() >= deadline) {
      return complain(kFailed, "not ready: " + ready.error().detail);
    }
  }
}

}  // namespace

void add_ready_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<ReadyFlags>();
  auto* ready = app.add_subcommand("ready", "Exit with 0 if a node is ready, and with 1 if not");
  flags->address.config_selects_node = false;
  add_address_flags(ready, flags->address);
  ready->get_option("--host")
      ->description("The node's address (default: the server that this environment configures)")
      ->default_str("");
  accept_bracketed_hosts(ready, {"--host"});
  ready->get_option("--port")->default_str("");
  ready->get_option("--config")->description("The node's cluster.toml, for its address and TLS");
  auto* reads = ready->add_flag("--reads", flags->reads, "Require only that it serves reads");
  ready->add_flag("--writes", flags->writes, "Require only that it serves writes")->excludes(reads);
  add_duration_flag(
      ready, "--wait", {.bare_unit = 1s, .max = kTimeLimitRules.max},
      [&wait = flags->wait](Duration value) { wait = value; },
      "Keep trying for this long, such as 30s (default: try once)");
  ready->callback([flags, &exit_code] { exit_code = run_ready(*flags); });
}

}  // namespace kvorum::app
