#include "app/server/protection.h"

#include "access/password.h"
#include "app/server/peer_list.h"
#include "client/login.h"

namespace kvorum::app {

bool serves_network(const ClusterConfig& config, const BindAddresses& bind) {
  return !config.requires_client_certificates() &&
         (!is_loopback(bind.clients) || !is_loopback(bind.http));
}

bool requires_peer_tls(const ClusterConfig& config) {
  return config.tls_required && (!config.tls.empty() || !config.peer_secret.empty());
}

node::PasswordNeeds password_needs(const ClusterConfig& config, const BindAddresses& bind) {
  return {.clients = config.protected_mode && serves_network(config, bind),
          .peers = config.protected_mode && !is_loopback(bind.peers) && !requires_peer_tls(config)};
}

std::vector<Bytes> login_passwords() {
  const auto login = client::find_login().value_or(std::nullopt);
  return login ? std::vector{access::hash_password(login->password)} : std::vector<Bytes>();
}

}  // namespace kvorum::app
