#include "app/common/config/trust.h"

#include <filesystem>

#include "app/common/files.h"
#include "client/login.h"
#include "net/tls/tls.h"

namespace kvorum::app {
namespace {

void trust_files(const std::string& certificate, const std::string& key, const std::string& ca) {
  if (!certificate.empty() || !ca.empty()) {
    client::believe(ca.empty() ? certificate : ca, certificate, key);
  }
}

// A client may have a CA alone, which a server's configuration would reject.
Result<void> trust_tls_variables(const Environment& environment) {
  const auto certificate = environment.path(environment.source("tls") ? "tls" : "tls_certificate");
  const auto key = environment.path("tls_key");
  const auto ca = environment.path("tls_ca");
  for (const auto* file : {&certificate, &key, &ca}) {
    if (!*file) {
      return std::unexpected(file->error());
    }
  }
  trust_files(*certificate, *key, *ca);
  return {};
}

}  // namespace

net::TlsOptions tls_options(const ClusterConfig& config) {
  net::TlsOptions options;
  options.file = config.tls;
  options.key_file = config.tls_key;
  options.ca_file = config.tls_ca;
  options.clients_prove = config.clients_prove;
  options.peer_secret = config.peer_secret;
  options.peer_secret_text = config.peer_secret_text;
  options.required = config.tls_required;
  return options;
}

std::string ca_file_for_clients(const ClusterConfig& config) {
  if (config.tls.empty() || !config.tls_ca.empty()) {
    return config.tls_ca;
  }
  // The nodes' file has the CA's certificate too, but also their private key. `kvorum init` writes
  // the certificate alone next to it.
  const auto alone = std::filesystem::path(config.tls).replace_filename("authority.pem").string();
  const auto ca = read_file(alone).value_or("");
  const bool is_theirs =
      !ca.empty() && read_file(config.tls).value_or("").find(ca) != std::string::npos;
  return is_theirs ? alone : config.tls;
}

void trust_nodes(const ClusterConfig& config) {
  trust_files(config.tls, config.tls_key, config.tls_ca);
}

Result<void> trust_environment(const Environment& environment) {
  if (const auto path = environment.find("config")) {
    // A client may be unable to read it.
    if (const auto config = load_config(*path, environment, false)) {
      trust_nodes(*config);
    }
  }
  return client::find_trust() ? Result<void>() : trust_tls_variables(environment);
}

Result<void> trust_cluster(const std::string& config_path) {
  const auto config = load_config(config_path.empty() ? "./kvorum-data/cluster.toml" : config_path);
  if (config) {
    trust_nodes(*config);
  } else if (!config_path.empty()) {
    return fail(ErrorCode::kConfig, "{}", config.error().detail);
  }
  return trust_environment(Environment(process_variables()));
}

Result<void> use_server_password(const Environment& environment) {
  return environment.password("requirepass").transform([](const std::string& password) {
    if (!password.empty() && !is_hashed_password(password)) {
      client::default_to_password(password);
    }
  });
}

Result<void> use_server_credentials(const Environment& environment,
                                    const std::string& config_path) {
  return use_server_password(environment).and_then([&] {
    return config_path.empty() ? trust_tls_variables(environment) : Result<void>();
  });
}

}  // namespace kvorum::app
