#include "app/common/address_flags.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <tuple>
#include <vector>

#include "app/common/config/config.h"
#include "app/common/config/trust.h"
#include "app/common/local_cluster/cluster_run.h"
#include "app/common/local_cluster/process.h"
#include "base/address.h"
#include "client/endpoint.h"
#include "client/login.h"
#include "psync/source_url.h"

namespace kvorum::app {
namespace {

constexpr Duration kSelectionTimeout = 2s;  // for each node

constexpr const char* kClusterSection = "Cluster";

// Removes "/DATABASE" from the end of a URL, and returns the database.
std::string take_url_database(std::string& url) {
  const auto at = url.rfind('@');
  const auto slash = url.find('/', at == std::string::npos ? url.find("://") + 3 : at);
  if (slash == std::string::npos) {
    return {};
  }
  auto database = url.substr(slash + 1);
  url.resize(slash);
  return database;
}

std::string check_not_empty(const std::string& text) {
  return text.empty() ? "must not be empty" : "";
}

}  // namespace

// A repeated flag overrides the earlier one, so that users can override the backup timer's flags.
void add_address_flags(CLI::App* verb, ClusterAddress& address) {
  verb->set_help_flag("--help", "Show this help");
  auto* host =
      verb->add_option("-h,--host", address.endpoint.host, "The name or address of any node")
          ->transform([](const std::string& text) { return unbracketed(text); })
          ->check([](const std::string& text) {
            return split_host_port(text).port ? "give the port with -p" : "";
          })
          ->each([&address](const std::string&) { address.has_host = true; })
          ->capture_default_str();
  auto* port = verb->add_option("-p,--port", address.endpoint.port, "Its port for Redis clients")
                   ->check(CLI::Range(1, 65535))
                   ->each([&address](const std::string&) { address.has_port = true; })
                   ->capture_default_str();
  auto* url =
      verb->add_option("-u,--url", address.url,
                       fmt::format("Instead of -h and -p: redis://[[USER]:PASSWORD@]HOST:PORT{}, "
                                   "or rediss:// for TLS",
                                   address.takes_database ? "[/DB]" : ""))
          ->check(check_not_empty)
          ->excludes(host, port);
  auto* data =
      verb->add_option("--data", address.data,
                       "The directory of a local cluster: use its nodes and TLS certificates");
  auto* config =
      verb->add_option(
              "--config", address.config,
              address.config_selects_node
                  ? "A cluster.toml whose TLS certificates to use, and without -h whose nodes"
                  : "A cluster.toml whose TLS certificates to use")
          ->excludes(data);
  for (auto* option : {host, port, url, data, config}) {
    option->take_last()->group(kClusterSection);
  }
}

Result<void> apply_url(ClusterAddress& address) {
  if (address.url.empty()) {
    return {};
  }
  const auto malformed = [&address] {
    return fail(ErrorCode::kConfig,
                "--url must have the form redis[s]://[[USER]:PASSWORD@]HOST:PORT{}",
                address.takes_database ? "[/DB]" : "");
  };
  auto url = address.url;
  if (!importer::is_url(url)) {
    return malformed();
  }
  address.database = take_url_database(url);
  const auto known = client::find_login().value_or(std::nullopt);
  const auto server = importer::parse_source_url(url, known ? known->password : Bytes());
  if (!server || address.database.find_first_of("/?#") != std::string::npos) {
    return malformed();
  }
  if (!address.takes_database && !address.database.empty() && address.database != "0") {
    return fail(ErrorCode::kConfig,
                "--url: remove the database, because this subcommand acts on the whole cluster");
  }
  address.endpoint = server->endpoint;
  address.has_host = address.has_port = true;
  client::override_login(server->login);
  if (server->tls) {
    client::require_tls();
  }
  return {};
}

void use_local_server_password(const std::vector<client::Endpoint>& nodes) {
  const Environment environment(process_variables());
  const auto is_local = [](const client::Endpoint& node) { return port_is_free(node.host, 0); };
  if (!environment.password("requirepass").value_or("").empty() &&
      std::ranges::all_of(nodes, is_local)) {
    std::ignore = use_server_password(environment);
  }
}

Result<void> resolve_address(ClusterAddress& address) {
  return trust_cluster(address.config_path())
      .and_then([&] { return apply_url(address); })
      .transform([&] {
        select_node(address);
        use_local_server_password({address.endpoint});
      });
}

std::vector<client::Endpoint> candidate_endpoints(const ClusterAddress& address) {
  std::vector endpoints{address.endpoint};
  if (address.config_path().empty() || address.has_host || address.has_port) {
    return endpoints;
  }
  if (const auto config = load_config(address.config_path())) {
    for (const auto& node : config->nodes) {
      if (endpoint_of(node) != address.endpoint) {
        endpoints.push_back(endpoint_of(node));
      }
    }
  }
  return endpoints;
}

void accept_bracketed_hosts(CLI::App* verb, std::initializer_list<const char*> options) {
  for (const auto* name : options) {
    verb->get_option(name)
        ->transform([](const std::string& host) { return unbracketed(host); })
        ->check([](const std::string& host) {
          return host.empty() || is_host(host)
                     ? ""
                     : "must be only a name or an address, without a port";
        });
  }
}

void select_node(ClusterAddress& address) {
  const auto config_path =
      address.config_selects_node || !address.data.empty() ? address.config_path() : "";
  if (config_path.empty() || address.has_host) {
    return;
  }
  auto& endpoint = address.endpoint;
  const auto config = load_config(config_path);
  if (!config) {
    return;  // trust_cluster() reports it
  }
  std::vector<client::Endpoint> nodes;
  for (const auto& node : config->nodes) {
    if (!address.has_port || node.resp_port == endpoint.port) {
      nodes.push_back({node.host, node.resp_port});
    }
  }
  if (nodes.empty()) {
    return;
  }
  // Only an address of this machine can be bound.
  std::stable_partition(nodes.begin(), nodes.end(),
                        [](const client::Endpoint& node) { return port_is_free(node.host, 0); });
  // A node listens on the loopback address unless --bind says otherwise.
  if (std::ranges::count(nodes, endpoint.port, &client::Endpoint::port) > 0 &&
      std::ranges::count(nodes, endpoint) == 0) {
    nodes.push_back(endpoint);
  }
  const auto accepts = [&nodes](const client::Endpoint& node) {
    return nodes.size() == 1 ||
           client::Connection::open(node, std::nullopt, kSelectionTimeout).has_value();
  };
  const auto found = std::ranges::find_if(nodes, accepts);
  endpoint = found == nodes.end() ? nodes.front() : *found;
}

}  // namespace kvorum::app
