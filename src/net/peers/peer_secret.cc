#include "net/peers/peer_secret.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <optional>

#include "base/bytes.h"
#include "base/check.h"
#include "net/tls/tls.h"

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

// The identity of a password's key is this prefix, the cluster id, and a fingerprint of the key.
constexpr ByteView kPasswordIdentity = "kvorum password ";
constexpr std::size_t kClusterDigits = 16;
constexpr std::size_t kFingerprintBytes = 8;

struct SharedKey {
  Bytes identity;
  Bytes key;
};

// What a context or a connection knows.
struct SharedKeys {
  std::optional<SharedKey> own;  // which it offers and accepts
  std::vector<Bytes> hashes;     // whose keys it accepts
};

const unsigned char* unsigned_data(ByteView bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

Bytes sha256_of(ByteView text) {
  Bytes digest(32, '\0');
  CHECK_EQ(EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(digest.data()),
                      nullptr, EVP_sha256(), nullptr),
           1);
  return digest;
}

// `prefix` ends with the cluster id.
SharedKey password_key(ByteView prefix, const Bytes& hash) {
  const auto key = sha256_of(Bytes(prefix) + hash);
  return {Bytes(prefix) + sha256_of("fingerprint " + key).substr(0, kFingerprintBytes), key};
}

void free_keys(void*, void* keys, CRYPTO_EX_DATA*, int, long, void*) {
  delete static_cast<SharedKeys*>(keys);
}

int place_in_context() {
  static const int kPlace = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, free_keys);
  return kPlace;
}

int place_in_connection() {
  static const int kPlace = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, free_keys);
  return kPlace;
}

const SharedKeys* keys_of(const SSL* ssl) {
  const auto* keys = SSL_get_ex_data(ssl, place_in_connection());
  return static_cast<const SharedKeys*>(
      keys != nullptr ? keys : SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), place_in_context()));
}

SSL_SESSION* session_of(SSL* ssl, const Bytes& key) {
  auto* const session = SSL_SESSION_new();
  CHECK(session != nullptr);
  CHECK_EQ(SSL_SESSION_set1_master_key(session, unsigned_data(key), key.size()), 1);
  CHECK_EQ(SSL_SESSION_set_cipher(session, SSL_CIPHER_find(ssl, kSuiteNumber.data())), 1);
  CHECK_EQ(SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION), 1);
  CHECK_EQ(SSL_SESSION_set_timeout(session, kSessionLifetimeSeconds), 1);
  CHECK_EQ(SSL_SESSION_set1_id_context(session, unsigned_data(kIdentity), kIdentity.size()), 1);
  return session;
}

int offer(SSL* ssl, const EVP_MD*, const unsigned char** name, std::size_t* size,
          SSL_SESSION** session) {
  *session = nullptr;
  if (const auto* keys = keys_of(ssl); keys != nullptr && keys->own) {
    *name = unsigned_data(keys->own->identity);
    *size = keys->own->identity.size();
    *session = session_of(ssl, keys->own->key);
  }
  return 1;
}

std::optional<SharedKey> find_key(const SharedKeys& keys, ByteView identity) {
  if (keys.own && keys.own->identity == identity) {
    return keys.own;
  }
  const auto prefix = identity.substr(0, kPasswordIdentity.size() + kClusterDigits);
  for (const auto& hash : keys.hashes) {
    if (auto key = password_key(prefix, hash); !hash.empty() && key.identity == identity) {
      return key;
    }
  }
  return std::nullopt;
}

// None: the handshake goes on without, and needs certificates.
int find(SSL* ssl, const unsigned char* name, std::size_t size, SSL_SESSION** session) {
  const auto* keys = keys_of(ssl);
  const auto key =
      keys == nullptr ? std::nullopt : find_key(*keys, {reinterpret_cast<const char*>(name), size});
  *session = key ? session_of(ssl, key->key) : nullptr;
  return 1;
}

Result<std::string> read_secret(const std::string& file, std::string text) {
  if (text.empty()) {
    std::ifstream stream(file, std::ios::binary);
    if (!stream) {
      return fail(ErrorCode::kConfig, "{}: {}", file, std::strerror(errno));
    }
    text.resize(kMaxTlsFileBytes);
    text.resize(static_cast<std::size_t>(stream.read(text.data(), std::ssize(text)).gcount()));
    if (stream.peek() != EOF) {
      return std::unexpected(tls_file_too_large(file));
    }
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
    return std::unexpected(secret.error());
  }
  use_shared_keys(context);
  auto* const keys = new SharedKeys{SharedKey{Bytes(kIdentity), sha256_of(*secret)}, {}};
  CHECK_EQ(SSL_CTX_set_ex_data(context, place_in_context(), keys), 1);
  return {};
}

void use_shared_keys(SSL_CTX* context) {
  CHECK_EQ(SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION), 1);
  CHECK_EQ(SSL_CTX_set_ciphersuites(context, kSuite), 1);
  CHECK_EQ(SSL_CTX_set_session_id_context(context, unsigned_data(kIdentity), kIdentity.size()), 1);
  SSL_CTX_set_psk_use_session_callback(context, offer);
  SSL_CTX_set_psk_find_session_callback(context, find);
}

void offer_password(SSL* ssl, ClusterId cluster, const Bytes& hash) {
  const auto prefix = fmt::format("{}{:0{}x}", kPasswordIdentity, cluster.value(), kClusterDigits);
  auto* const keys = new SharedKeys{password_key(prefix, hash), {}};
  CHECK_EQ(SSL_set_ex_data(ssl, place_in_connection(), keys), 1);
}

void accept_passwords(SSL* ssl, const std::vector<Bytes>& hashes) {
  const auto* const configured = keys_of(ssl);
  auto* const keys = new SharedKeys{configured != nullptr ? configured->own : std::nullopt, hashes};
  CHECK_EQ(SSL_set_ex_data(ssl, place_in_connection(), keys), 1);
  SSL_set_psk_find_session_callback(ssl, find);
}

}  // namespace kvorum::net
