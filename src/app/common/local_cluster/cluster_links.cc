#include "app/common/local_cluster/cluster_links.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <set>
#include <sstream>

#include "app/common/files.h"
#include "app/common/local_cluster/cluster_run.h"

namespace kvorum::app {

ClusterLinks ClusterLinks::default_servers(std::uint32_t count) {
  ClusterLinks links;
  links.ports_.resize(std::max(count, 2U));
  return links;
}

Result<ClusterConfig> ClusterLinks::new_config(StartOptions options) const {
  std::set<std::uint16_t> used;
  for (const auto port : ports_) {
    if (port != 0 && !used.insert(port).second) {
      return fail(ErrorCode::kConfig, "{}: two servers have port {}, but all run on this machine",
                  path_, port);
    }
  }
  options.nodes = static_cast<std::uint32_t>(ports_.size());
  if (!used.empty()) {
    options.base_port = *used.begin();
  }
  for (const auto port : http_ports_) {
    if (!used.insert(port).second) {
      return fail(ErrorCode::kConfig, "{}: port {} is the data port of another server", path_,
                  port);
    }
  }
  auto config = app::new_config(options);
  if (!config) {
    return config;
  }
  // The other ports are the usual ones, unless the file names them as client ports.
  const auto keep_free = [&used](std::uint16_t& port) {
    while (port != 0 && !used.insert(port).second) {
      ++port;
    }
  };
  for (std::size_t i = 0; i < ports_.size(); ++i) {
    auto& node = config->nodes[i];
    if (ports_[i] != 0) {
      node.resp_port = ports_[i];
    } else {
      keep_free(node.resp_port);
    }
    keep_free(node.peer_port);
    if (http_ports_.empty()) {
      keep_free(node.http_port);
    } else {
      node.http_port = http_ports_[i];
    }
    for (const auto& kind : kDiscoveryPorts) {
      keep_free(node.*kind.field);
    }
    std::ranges::for_each(node.more_ports, keep_free);
  }
  config->election_timeout_ms = std::max(config->election_timeout_ms, election_timeout_ms_);
  config->heartbeat_ms = std::max(config->heartbeat_ms, heartbeat_ms_);
  config->request_timeout_ms = std::max(config->request_timeout_ms, request_timeout_ms_);
  return config;
}

Result<void> ClusterLinks::check_fits(const ClusterConfig& config,
                                      const std::string& config_path) const {
  bool same = config.nodes.size() == ports_.size();
  for (std::size_t i = 0; same && i < ports_.size(); ++i) {
    const auto& node = config.nodes[i];
    same = node.id.value() == i + 1 && (ports_[i] == 0 || ports_[i] == node.resp_port);
  }
  if (!same) {
    return fail(ErrorCode::kConfig,
                "{} has different servers or ports than the existing cluster (see {})", path_,
                config_path);
  }
  if (config.election_timeout_ms < election_timeout_ms_ ||
      config.request_timeout_ms < request_timeout_ms_) {
    return fail(ErrorCode::kConfig,
                "the delays in {} need election_timeout_ms = {} and request_timeout_ms = {} or "
                "more in {}",
                path_, election_timeout_ms_, request_timeout_ms_, config_path);
  }
  return {};
}

std::string find_server_file() {
  for (const char* const path : {"config.json", "config"}) {
    std::error_code unreadable;
    const auto file = std::filesystem::status(path, unreadable);
    if (std::filesystem::exists(file) && !std::filesystem::is_directory(file)) {
      return path;
    }
  }
  return {};
}

std::string course_server_directory(std::uint32_t id) { return fmt::format("server{}", id); }

std::vector<std::string> rules_from(NodeId node, const std::string& rules,
                                    const ClusterConfig& config) {
  std::vector<std::string> own;
  std::istringstream lines(rules);
  for (std::string line; std::getline(lines, line);) {
    const auto is_link_to = [&](const NodeConfig& other) {
      return line.starts_with(fmt::format("delay {} {} ", node.value(), other.id.value()));
    };
    if (std::ranges::any_of(config.nodes, is_link_to)) {
      own.push_back(line);
    }
  }
  return own;
}

std::filesystem::path delays_path(const ClusterDir& dir) {
  return std::filesystem::path(dir.config_path()).replace_filename("delays.txt");
}

Result<void> save_delays(const ClusterDir& dir, const std::string& rules) {
  if (!rules.empty()) {
    return write_file(delays_path(dir), rules);
  }
  std::error_code error;
  std::filesystem::remove(delays_path(dir), error);
  return error ? fail(ErrorCode::kIo, "{}: {}", delays_path(dir).string(), error.message())
               : Result<void>();
}

Result<void> apply_delays(const ClusterDir& dir, const ClusterConfig& config,
                          const NodeConfig& node) {
  if (std::error_code error; !std::filesystem::exists(delays_path(dir), error)) {
    return {};
  }
  const auto rules = read_file(delays_path(dir));
  if (!rules) {
    return std::unexpected(rules.error());
  }
  for (const auto& line : rules_from(node.id, *rules, config)) {
    std::istringstream stream("KV.FAULT " + line);
    const std::vector<std::string> words(std::istream_iterator<std::string>(stream), {});
    if (const auto reply = ask_node(node, {words.begin(), words.end()}); !reply) {
      return fail(reply.error().code, "node {} did not accept '{}': {}", node.id.value(), line,
                  reply.error().detail);
    }
  }
  return {};
}

}  // namespace kvorum::app
