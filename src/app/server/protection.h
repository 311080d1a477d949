// What protected mode requires of a node, given where it listens.
#pragma once

#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "node/base/options.h"

namespace kvorum::app {

struct BindAddresses {
  std::string clients;
  std::string http;
  std::string peers;
};

// Whether other machines can reach a port for clients without a certificate.
bool serves_network(const ClusterConfig& config, const BindAddresses& bind);
// Whether the nodes must authenticate each other with TLS or a secret.
bool requires_peer_tls(const ClusterConfig& config);
node::PasswordNeeds password_needs(const ClusterConfig& config, const BindAddresses& bind);

// The hash of the password with which this process logs in, if it has one.
std::vector<Bytes> login_passwords();

}  // namespace kvorum::app
