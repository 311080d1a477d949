// Whether clients and other nodes would accept a node's certificate.
#pragma once

#include <openssl/ssl.h>

#include <string>

#include "base/time.h"

namespace kvorum::net {

struct CertificateCheck {
  WallMs expiry;  // the earliest in its chain
  std::string subject;
  std::string defect;  // why it would be rejected now; empty if it would not
};

// In the notation of `openssl req -subj`.
std::string subject_of(const X509* certificate);

// Whether they are the same certificate, or have an alternative name in common that does not stand
// for the loopback interface.
bool share_a_name(const X509* first, const X509* second);

// Without a root CA among the trusted certificates, an intermediate CA takes its place.
void trust_intermediate_without_root(SSL_CTX* context);

// Verifies the context's certificate against those that it trusts. `for_peers`: it also
// authenticates the node to other nodes, which needs its CA and the client purpose.
CertificateCheck check_certificate(SSL_CTX* context, bool for_peers);

}  // namespace kvorum::net
