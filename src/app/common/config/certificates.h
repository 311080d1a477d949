// A small authority of a cluster's own, and what it signs.
#pragma once

#include <string>
#include <vector>

#include "base/error.h"

namespace kvorum::app {

// The validity of the CA and of the client certificate, and by default of the nodes' certificate.
// It begins a day before a certificate is issued, because clocks differ.
inline constexpr unsigned kCertificateDays = 3650;

// All are PEM.
struct Certificates {
  std::string authority;      // to believe: clients need it
  std::string authority_key;  // to sign more
  std::string node;           // certificate, key and authority, for every node of the cluster
  std::string client;         // certificate and key, for clients of nodes that ask for one
};

// The nodes' names hosts, and localhost.
Certificates make_certificates(const std::string& cluster, const std::vector<std::string>& hosts,
                               unsigned node_days = kCertificateDays);
// Another Certificates::node of that CA, for other hosts.
Result<std::string> make_node_certificate(const std::string& authority_pem,
                                          const std::string& key_pem,
                                          const std::vector<std::string>& hosts, unsigned days);

}  // namespace kvorum::app
