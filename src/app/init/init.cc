// kvorum init: the files of a new cluster that is closed from its first moment on.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <map>
#include <memory>

#include "app/common/config/certificates.h"
#include "app/common/config/config.h"
#include "app/common/config/password.h"
#include "app/common/draw.h"
#include "app/common/files.h"
#include "app/common/verbs.h"
#include "base/address.h"
#include "client/endpoint.h"

namespace kvorum::app {
namespace {

constexpr std::uint16_t kRespPort = 7001;
constexpr std::uint16_t kPeerPort = 8001;
constexpr std::uint16_t kHttpPort = 9001;

struct InitFlags {
  std::vector<std::string> hosts;
  std::string folder;
  bool add = false;
  unsigned days = kCertificateDays;
};

// Nodes of one host have ports one behind the other.
std::vector<NodeConfig> nodes_of(const std::vector<std::string>& hosts) {
  std::map<std::string, std::uint16_t> met;
  std::vector<NodeConfig> nodes;
  for (const auto& host : hosts) {
    const auto before = met[host]++;
    const auto port = [before](std::uint16_t first) {
      return static_cast<std::uint16_t>(first + before);
    };
    nodes.push_back({.id = NodeId(static_cast<std::uint32_t>(nodes.size() + 1)),
                     .host = host,
                     .resp_port = port(kRespPort),
                     .peer_port = port(kPeerPort),
                     .http_port = port(kHttpPort),
                     .sentinel_port = port(kDefaultSentinelPort)});
  }
  return nodes;
}

int init_cluster(const InitFlags& flags) {
  const std::filesystem::path folder(flags.folder);
  const auto config_path = folder / "cluster.toml";
  for (const auto& path : {config_path, folder / "authority.key"}) {
    if (std::error_code ignored; std::filesystem::exists(path, ignored)) {
      return complain(
          kBadInput,
          fmt::format("{} already exists: a cluster can be initialized only once", path.string()));
    }
  }
  ClusterConfig config;
  config.cluster = ClusterId(draw());
  config.nodes = nodes_of(flags.hosts);
  config.tls = "nodes.pem";
  std::string told;
  auto password = choose_password(told);
  if (!password) {
    return complain(kBadInput, password.error().detail);
  }
  config.password = std::move(*password);
  const auto text = format_config(config);
  if (const auto good = parse_config(text, config_path.string()); !good) {
    return complain(kBadInput, good.error().detail);
  }
  const auto made =
      make_certificates(fmt::format("{:016x}", config.cluster.value()), flags.hosts, flags.days);
  for (const auto& written :
       {write_secret(folder / "authority.key", made.authority_key),
        write_secret(folder / "nodes.pem", made.node),
        write_secret(folder / "client.pem", made.client),
        write_file(folder / "authority.pem", made.authority), write_secret(config_path, text)}) {
    if (!written) {
      return complain(kFailed, written.error().detail);
    }
  }
  std::error_code ignored;
  std::filesystem::permissions(folder / "authority.pem", std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add, ignored);  // it is public
  if (!told.empty()) {
    fmt::print("Password of the user default, which is not stored anywhere: {}\n", told);
  }
  fmt::print(
      "Every node needs cluster.toml and nodes.pem from {0}, and clients need authority.pem.\n"
      "Keep authority.key private: it is the CA key that signs further certificates.\n",
      flags.folder);
  return kOk;
}

int add_hosts(const InitFlags& flags) {
  const std::filesystem::path folder(flags.folder);
  const auto pem = read_file(folder / "authority.pem").and_then([&](const std::string& authority) {
    return read_file(folder / "authority.key").and_then([&](const std::string& key) {
      return make_node_certificate(authority, key, flags.hosts, flags.days);
    });
  });
  const auto path = folder / flags.hosts.front() / "nodes.pem";
  if (const auto written = pem.and_then([&](const auto& text) { return write_secret(path, text); });
      !written) {
    return complain(pem ? kFailed : kBadInput, written.error().detail);
  }
  fmt::print(
      "Install {} on the new machine, beside a copy of cluster.toml, and start it with --join.\n",
      path.string());
  return kOk;
}

int run_init(const InitFlags& flags) {
  for (const auto& host : flags.hosts) {
    // With --add, the first host also names a directory.
    if (!is_host(host) || (flags.add && host == flags.hosts.front() && host.starts_with('.'))) {
      return complain(
          kBadInput,
          fmt::format(
              "'{}' is not a host: give a name or an address without a port, such as 10.0.0.5",
              host));
    }
  }
  return flags.add ? add_hosts(flags) : init_cluster(flags);
}

}  // namespace

void add_init_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<InitFlags>();
  auto* init = app.add_subcommand(
      "init", "Create the configuration, password and certificates of a new cluster");
  init->add_option("hosts", flags->hosts, "The host name or address of each node")
      ->transform([](const std::string& host) { return unbracketed(host); })
      ->required();
  init->add_option("--data,--folder", flags->folder, "Output directory")
      ->default_str("./kvorum-data");
  init->add_flag(
      "--add", flags->add,
      "Issue the certificate of one more machine of the cluster in --data, with these names");
  init->add_option("--days", flags->days,
                   "Validity of the nodes' certificate, counted from yesterday. Apple's systems "
                   "accept at most 825 days")
      ->check(CLI::Range(2U, kCertificateDays))
      ->capture_default_str();
  flags->folder = "./kvorum-data";
  init->callback([flags, &exit_code] { exit_code = run_init(*flags); });
}

}  // namespace kvorum::app
