#include "app/common/config/certificates.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstring>
#include <ctime>
#include <memory>

#include "base/check.h"

namespace kvorum::app {
namespace {

constexpr long kADay = 24L * 60 * 60;

template <auto Free>
struct FreeBy {
  template <class T>
  void operator()(T* what) const {
    Free(what);
  }
};
using Key = std::unique_ptr<EVP_PKEY, FreeBy<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, FreeBy<X509_free>>;
using Memory = std::unique_ptr<BIO, FreeBy<BIO_free_all>>;

struct Signed {
  Key key;
  Certificate certificate;
};

void add_extension(X509* certificate, X509* issuer, int name, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  std::unique_ptr<X509_EXTENSION, FreeBy<X509_EXTENSION_free>> extension(
      X509V3_EXT_conf_nid(nullptr, &context, name, value.c_str()));
  CHECK(extension != nullptr, "{}", value);
  CHECK_EQ(X509_add_ext(certificate, extension.get(), -1), 1);
}

struct CertificateProfile {
  std::string name;
  std::string usage;
  std::string other_names = {};
  unsigned days = kCertificateDays;
};

// `issuer`: null for one that signs itself.
Signed sign(const Signed* issuer, const std::string& organization,
            const CertificateProfile& profile) {
  const auto& [name, usage, other_names, days] = profile;
  Signed made{Key(EVP_EC_gen("P-256")), Certificate(X509_new())};
  CHECK(made.key != nullptr && made.certificate != nullptr);
  auto* const certificate = made.certificate.get();
  auto* const by = issuer == nullptr ? certificate : issuer->certificate.get();
  std::uint64_t serial = 0;
  CHECK_EQ(RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial), 1);
  X509_set_version(certificate, X509_VERSION_3);
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial >> 1);
  auto begin = std::time(nullptr) - kADay;
  X509_time_adj(X509_getm_notBefore(certificate), 0, &begin);
  X509_time_adj(X509_getm_notAfter(certificate), days * kADay - 1, &begin);  // both ends count
  X509_set_pubkey(certificate, made.key.get());
  auto* const subject = X509_get_subject_name(certificate);
  for (const auto& [field, text] : {std::pair("O", organization), std::pair("CN", name)}) {
    CHECK_EQ(
        X509_NAME_add_entry_by_txt(subject, field, MBSTRING_UTF8,
                                   reinterpret_cast<const unsigned char*>(text.c_str()), -1, -1, 0),
        1);
  }
  X509_set_issuer_name(certificate, X509_get_subject_name(by));
  add_extension(certificate, by, NID_basic_constraints,
                issuer == nullptr ? "critical,CA:TRUE" : "critical,CA:FALSE");
  add_extension(certificate, by, NID_subject_key_identifier, "hash");
  if (issuer != nullptr) {  // OpenSSL would leave it empty in a self-signed certificate
    add_extension(certificate, by, NID_authority_key_identifier, "keyid");
  }
  add_extension(certificate, by, issuer == nullptr ? NID_key_usage : NID_ext_key_usage, usage);
  if (!other_names.empty()) {
    add_extension(certificate, by, NID_subject_alt_name, other_names);
  }
  const auto* const signer = issuer == nullptr ? &made : issuer;
  CHECK(X509_sign(certificate, signer->key.get(), EVP_sha256()) > 0);
  return made;
}

template <class Write>
std::string pem_of(Write write) {
  const Memory memory(BIO_new(BIO_s_mem()));
  CHECK_EQ(write(memory.get()), 1);
  char* text = nullptr;
  const long size = BIO_get_mem_data(memory.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

std::string certificate_of(const Signed& made) {
  return pem_of([&](BIO* out) { return PEM_write_bio_X509(out, made.certificate.get()); });
}

std::string key_of(const Signed& made) {
  return pem_of([&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, made.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

std::string names_of(const std::vector<std::string>& hosts) {
  std::string names = "DNS:localhost,IP:127.0.0.1,IP:::1";
  for (const auto& host : hosts) {
    in6_addr ignored{};
    const bool address = ::inet_pton(AF_INET, host.c_str(), &ignored) == 1 ||
                         ::inet_pton(AF_INET6, host.c_str(), &ignored) == 1;
    names += fmt::format(",{}:{}", address ? "IP" : "DNS", host);
  }
  return names;
}

std::string node_pem(const Signed& authority, const std::string& organization,
                     const std::vector<std::string>& hosts, unsigned days) {
  const auto node =
      sign(&authority, organization, {"node", "serverAuth,clientAuth", names_of(hosts), days});
  return certificate_of(node) + key_of(node) + certificate_of(authority);
}

}  // namespace

Certificates make_certificates(const std::string& cluster, const std::vector<std::string>& hosts,
                               unsigned node_days) {
  const auto organization = "kvorum " + cluster;
  const auto authority = sign(nullptr, organization, {"authority", "critical,keyCertSign,cRLSign"});
  const auto client = sign(&authority, organization, {"client", "clientAuth"});
  return {certificate_of(authority), key_of(authority),
          node_pem(authority, organization, hosts, node_days),
          certificate_of(client) + key_of(client)};
}

Result<std::string> make_node_certificate(const std::string& authority_pem,
                                          const std::string& key_pem,
                                          const std::vector<std::string>& hosts, unsigned days) {
  const Memory certificate(BIO_new_mem_buf(authority_pem.c_str(), -1));
  const Memory key(BIO_new_mem_buf(key_pem.c_str(), -1));
  const Signed authority{
      Key(PEM_read_bio_PrivateKey(key.get(), nullptr, nullptr, nullptr)),
      Certificate(PEM_read_bio_X509(certificate.get(), nullptr, nullptr, nullptr))};
  std::array<char, 128> organization{};
  if (authority.key == nullptr || authority.certificate == nullptr ||
      X509_check_private_key(authority.certificate.get(), authority.key.get()) != 1 ||
      X509_NAME_get_text_by_NID(X509_get_subject_name(authority.certificate.get()),
                                NID_organizationName, organization.data(),
                                organization.size()) <= 0 ||
      !std::string_view(organization.data()).starts_with("kvorum ")) {
    return fail(ErrorCode::kConfig,
                "authority.pem and authority.key are not a CA certificate and key created by "
                "`kvorum init`");
  }
  return node_pem(authority, organization.data(), hosts, days);
}

}  // namespace kvorum::app
