// kvorum init: the files of a new cluster that is closed from its first moment on.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <map>
#include <memory>

#include "access/password.h"
#include "access/users.h"
#include "app/config.h"
#include "app/draw.h"
#include "app/files.h"
#include "app/init/certificates.h"
#include "app/verbs.h"
#include "client/login.h"

namespace kvorum::app {
namespace {

constexpr std::uint16_t kRespPort = 7001;
constexpr std::uint16_t kPeerPort = 8001;
constexpr std::uint16_t kHttpPort = 9001;
constexpr std::size_t kPasswordBits = 256;

struct InitFlags {
  std::vector<std::string> hosts;
  std::string folder;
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

// The environment's password, or a new one, which is told.
Result<std::string> choose_password(std::string& told) {
  const auto login = client::find_login();
  if (!login) {
    return tl::unexpected(login.error());
  }
  if (*login) {
    return access::hash_password((*login)->password);
  }
  told = access::draw_secret(kPasswordBits);
  return access::hash_password(told);
}

int run_init(const InitFlags& flags) {
  const std::filesystem::path folder(flags.folder);
  const auto config_path = folder / "cluster.toml";
  std::error_code ignored;
  if (std::filesystem::exists(config_path, ignored)) {
    return complain(kBadInput,
                    fmt::format("{} exists: a cluster is made once", config_path.string()));
  }
  ClusterConfig config;
  config.cluster = ClusterId(draw());
  config.nodes = nodes_of(flags.hosts);
  config.tls = "nodes.pem";
  config.databases = kMostDatabases;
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
  const auto made = make_certificates(fmt::format("{:016x}", config.cluster.value()), flags.hosts);
  for (const auto& written :
       {write_secret(folder / "authority.key", made.authority_key),
        write_secret(folder / "nodes.pem", made.node),
        write_secret(folder / "client.pem", made.client),
        write_file(folder / "authority.pem", made.authority), write_secret(config_path, text)}) {
    if (!written) {
      return complain(kFailed, written.error().detail);
    }
  }
  if (!told.empty()) {
    fmt::print("Password of the user default, which is kept nowhere: {}\n", told);
  }
  fmt::print(
      "Every node needs cluster.toml and nodes.pem of {0}, and clients need authority.pem.\n"
      "Keep authority.key to yourself: it signs further certificates.\n",
      flags.folder);
  return kOk;
}

}  // namespace

void add_init_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<InitFlags>();
  auto* init = app.add_subcommand(
      "init",
      "Make the files of a new cluster: its configuration, with a password, and certificates");
  init->add_option("hosts", flags->hosts, "Where each node is reached: a name or an address")
      ->required();
  init->add_option("--folder", flags->folder, "Where the files go")->default_str("./kvorum-data");
  flags->folder = "./kvorum-data";
  init->callback([flags, &exit_code] { exit_code = run_init(*flags); });
}

}  // namespace kvorum::app
