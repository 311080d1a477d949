#include "app/address_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <vector>

#include "app/cluster/process.h"
#include "app/config.h"
#include "app/endpoint.h"
#include "base/address.h"

namespace kvorum::app {
namespace {

constexpr Duration kSelectionTimeout = 2s;  // for each node

}  // namespace

// A repeated flag overrides the earlier one, so that users can override the backup timer's flags.
void add_address_flags(CLI::App* verb, client::Endpoint& endpoint) {
  verb->set_help_flag("--help", "Print this help message and exit");
  verb->add_option("-h,--host", endpoint.host, "The name or address of any node")
      ->transform([](const std::string& host) { return unbracketed(host); })
      ->check([](const std::string& host) {
        return split_host_port(host).port ? "give the port with -p" : "";
      })
      ->take_last()
      ->capture_default_str();
  verb->add_option("-p,--port", endpoint.port, "Its port for Redis clients")
      ->check(CLI::Range(1, 65535))
      ->take_last()
      ->capture_default_str();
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

void add_config_flag(CLI::App* verb, std::string& config_path) {
  verb->add_option("--config", config_path,
                   "A cluster.toml whose TLS certificates to use, and without -h whose nodes")
      ->take_last();
}

void select_node(const CLI::App& verb, const std::string& config_path, client::Endpoint& endpoint) {
  if (config_path.empty() || verb.count("--host") > 0) {
    return;
  }
  const auto config = load_config(config_path);
  if (!config) {
    return;  // trust_cluster() reports it
  }
  std::vector<client::Endpoint> nodes;
  for (const auto& node : config->nodes) {
    if (verb.count("--port") == 0 || node.resp_port == endpoint.port) {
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
