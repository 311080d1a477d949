#include "net/tls/certificate_check.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <ctime>
#include <memory>
#include <set>

#include "base/check.h"

namespace kvorum::net {
namespace {

WallMs expiry_of(const X509* certificate) {
  std::tm time{};
  const bool valid = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) == 1;
  return WallMs(valid ? std::int64_t{::timegm(&time)} * 1000 : 0);
}

bool is_self_signed(X509* certificate) { return X509_self_signed(certificate, 0) == 1; }

using StorePointer = std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)>;

// Clients may trust another CA than the node does, so the node's chain may end anywhere for them.
StorePointer store_with_chain(SSL_CTX* context, STACK_OF(X509) * chain) {
  StorePointer store(X509_STORE_new(), X509_STORE_free);
  CHECK(store != nullptr);
  auto* const trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
  for (const auto* certificates : {trusted, chain}) {
    for (int i = 0; i < sk_X509_num(certificates); ++i) {
      X509_STORE_add_cert(store.get(), sk_X509_value(certificates, i));
    }
  }
  sk_X509_pop_free(trusted, X509_free);
  X509_STORE_add_cert(store.get(), SSL_CTX_get0_certificate(context));
  X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
  return store;
}

// Of several, the one that expires last: a CA may have been renewed with the same key.
X509* find_issuer(X509* certificate, const STACK_OF(X509) * candidates) {
  X509* found = nullptr;
  for (int i = 0; i < sk_X509_num(candidates); ++i) {
    auto* const candidate = sk_X509_value(candidates, i);
    if (X509_check_issued(candidate, certificate) == X509_V_OK &&
        X509_verify(certificate, X509_get0_pubkey(candidate)) == 1 &&
        (found == nullptr || expiry_of(found) < expiry_of(candidate))) {
      found = candidate;
    }
  }
  return found;
}

// The earliest expiry of the certificate and the known CAs above it. OpenSSL ends a partial chain
// at the first trusted certificate, but clients follow it to the root.
WallMs expiry_up_to_root(X509* certificate, X509_STORE* store) {
  auto* const known = X509_STORE_get1_all_certs(store);
  auto expiry = expiry_of(certificate);
  // CAs that have signed each other form a cycle.
  for (int steps = sk_X509_num(known); steps > 0 && !is_self_signed(certificate); --steps) {
    certificate = find_issuer(certificate, known);
    if (certificate == nullptr) {
      break;
    }
    expiry = std::min(expiry, expiry_of(certificate));
  }
  sk_X509_pop_free(known, X509_free);
  return expiry;
}

// The DNS names, URIs and IP addresses (in binary), except those of the loopback interface.
std::set<std::string> alternative_names(const X509* certificate) {
  auto* const names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  std::set<std::string> found;
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    int type = 0;
    const auto* const value =
        static_cast<ASN1_STRING*>(GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type));
    if (type == GEN_DNS || type == GEN_URI || type == GEN_IPADD) {
      found.emplace(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                    static_cast<std::size_t>(ASN1_STRING_length(value)));
    }
  }
  GENERAL_NAMES_free(names);
  found.erase("localhost");
  found.erase(std::string{127, 0, 0, 1});
  found.erase(std::string(15, '\0') + '\1');
  return found;
}

CertificateCheck verify_for(SSL_CTX* context, int purpose) {
  STACK_OF(X509)* sent = nullptr;
  SSL_CTX_get0_chain_certs(context, &sent);
  const auto for_clients = store_with_chain(context, sent);
  auto* const store =
      purpose == X509_PURPOSE_SSL_SERVER ? for_clients.get() : SSL_CTX_get_cert_store(context);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> verifier(
      X509_STORE_CTX_new(), X509_STORE_CTX_free);
  auto* const own = SSL_CTX_get0_certificate(context);
  CHECK(verifier != nullptr && X509_STORE_CTX_init(verifier.get(), store, own, sent) == 1);
  X509_STORE_CTX_set_purpose(verifier.get(), purpose);
  const bool verified = X509_verify_cert(verifier.get()) == 1;
  const auto* const chain = X509_STORE_CTX_get0_chain(verifier.get());
  CertificateCheck check{expiry_of(own), subject_of(own), {}};
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    check.expiry =
        std::min(check.expiry, expiry_up_to_root(sk_X509_value(chain, i), for_clients.get()));
  }
  if (const int error = X509_STORE_CTX_get_error(verifier.get());
      !verified && error == X509_V_ERR_INVALID_PURPOSE) {
    check.defect = fmt::format("its key usage does not allow {}",
                               purpose == X509_PURPOSE_SSL_SERVER ? "serverAuth" : "clientAuth");
  } else if (!verified) {
    check.defect =
        fmt::format("{}{}", X509_STORE_CTX_get_error_depth(verifier.get()) > 0 ? "CA: " : "",
                    X509_verify_cert_error_string(error));
  } else if (purpose == X509_PURPOSE_SSL_CLIENT && sk_X509_num(chain) == 1 &&
             !is_self_signed(own)) {
    check.defect = "the file lacks the CA that signed it";
  }
  ERR_clear_error();
  return check;
}

}  // namespace

std::string subject_of(const X509* certificate) {
  std::array<char, 256> text{};
  X509_NAME_oneline(X509_get_subject_name(certificate), text.data(), text.size());
  return text.data();
}

bool share_a_name(const X509* first, const X509* second) {
  const auto names = alternative_names(first);
  return X509_cmp(first, second) == 0 ||
         std::ranges::any_of(alternative_names(second),
                             [&names](const std::string& name) { return names.contains(name); });
}

void trust_intermediate_without_root(SSL_CTX* context) {
  auto* const store = SSL_CTX_get_cert_store(context);
  auto* const trusted = X509_STORE_get1_all_certs(store);
  bool has_root = false;
  for (int i = 0; i < sk_X509_num(trusted); ++i) {
    has_root = has_root || is_self_signed(sk_X509_value(trusted, i));
  }
  sk_X509_pop_free(trusted, X509_free);
  if (!has_root) {
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  }
}

CertificateCheck check_certificate(SSL_CTX* context, bool for_peers) {
  auto check = verify_for(context, X509_PURPOSE_SSL_SERVER);
  return for_peers && check.defect.empty() ? verify_for(context, X509_PURPOSE_SSL_CLIENT) : check;
}

}  // namespace kvorum::net
