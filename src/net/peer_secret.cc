#include "net/peer_secret.h"

#include <openssl/evp.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <memory>
#include <sstream>

#include "base/bytes.h"
#include "base/check.h"

// An external pre-shared key of TLS 1.3 (RFC 8446, 4.2.11): each side's first message proves that
// it has the key, and tells nothing of it. OpenSSL wants it as the session of an earlier
// connection.
namespace kvorum::net {
namespace {

constexpr ByteView kIdentity = "kvorum peer";
constexpr const char* kSuite = "TLS_AES_128_GCM_SHA256";  // the key is for SHA-256 alone
constexpr std::array<unsigned char, 2> kSuiteNumber = {0x13, 0x01};
// By default, OpenSSL rejects a session after about five minutes.
constexpr long kSessionLifetimeSeconds = 200L * 365 * 24 * 3600;

void free_session(void*, void* session, CRYPTO_EX_DATA*, int, long, void*) {
  SSL_SESSION_free(static_cast<SSL_SESSION*>(session));
}

int place_in_context() {
  static const int kPlace = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, free_session);
  return kPlace;
}

// A copy, because a connection modifies its session.
SSL_SESSION* session_of(const SSL* ssl) {
  auto* const session = SSL_SESSION_dup(
      static_cast<SSL_SESSION*>(SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), place_in_context())));
  CHECK(session != nullptr);
  return session;
}

const unsigned char* identity() { return reinterpret_cast<const unsigned char*>(kIdentity.data()); }

int offer(SSL* ssl, const EVP_MD*, const unsigned char** name, std::size_t* size,
          SSL_SESSION** session) {
  *name = identity();
  *size = kIdentity.size();
  *session = session_of(ssl);
  return 1;
}

// None: the handshake goes on without, and fails for want of a certificate.
int find(SSL* ssl, const unsigned char* name, std::size_t size, SSL_SESSION** session) {
  const ByteView offered(reinterpret_cast<const char*>(name), size);
  *session = offered == kIdentity ? session_of(ssl) : nullptr;
  return 1;
}

Result<std::string> read_secret(const std::string& file, std::string text) {
  if (text.empty()) {
    std::ifstream stream(file, std::ios::binary);
    if (!stream) {
      return fail(ErrorCode::kConfig, "{}: {}", file, std::strerror(errno));
    }
    std::ostringstream content;
    content << stream.rdbuf();
    text = content.str();
  }
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  if (text.size() < kShortestSecret) {
    return fail(
        ErrorCode::kConfig,
        "{}: the secret must have at least {} characters; generate one with `openssl rand -hex 32`",
        file, kShortestSecret);
  }
  return text;
}

}  // namespace

Result<void> use_secret(SSL_CTX* context, const std::string& file, const std::string& text) {
  const auto secret = read_secret(file, text);
  if (!secret) {
    return tl::unexpected(secret.error());
  }
  std::array<unsigned char, 32> key{};
  CHECK_EQ(EVP_Digest(secret->data(), secret->size(), key.data(), nullptr, EVP_sha256(), nullptr),
           1);
  CHECK_EQ(SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION), 1);
  CHECK_EQ(SSL_CTX_set_ciphersuites(context, kSuite), 1);
  const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(context), SSL_free);
  auto* const session = SSL_SESSION_new();
  CHECK(ssl != nullptr && session != nullptr);
  CHECK_EQ(SSL_SESSION_set1_master_key(session, key.data(), key.size()), 1);
  CHECK_EQ(SSL_SESSION_set_cipher(session, SSL_CIPHER_find(ssl.get(), kSuiteNumber.data())), 1);
  CHECK_EQ(SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION), 1);
  CHECK_EQ(SSL_SESSION_set_timeout(session, kSessionLifetimeSeconds), 1);
  CHECK_EQ(SSL_SESSION_set1_id_context(session, identity(), kIdentity.size()), 1);
  CHECK_EQ(SSL_CTX_set_session_id_context(context, identity(), kIdentity.size()), 1);
  CHECK_EQ(SSL_CTX_set_ex_data(context, place_in_context(), session), 1);
  SSL_CTX_set_psk_use_session_callback(context, offer);
  SSL_CTX_set_psk_find_session_callback(context, find);
  return {};
}

}  // namespace kvorum::net
