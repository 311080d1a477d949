#include "net/tls/tls.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <filesystem>

#include "base/check.h"
#include "net/peers/peer_secret.h"
#include "net/tls/certificate_check.h"

namespace kvorum::net {
namespace {

// Besides its data, a record uses at most two cipher blocks: for its tag and for a partial block.
constexpr std::uint64_t kRecordCipherOverheadBytes = 32;

// The first error of this thread, which led to the others; none of them stays.
std::string take_error() {
  const auto code = ERR_peek_error();
  const char* const reason =
      ERR_SYSTEM_ERROR(code) ? std::strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);
  ERR_clear_error();
  return reason == nullptr ? "unknown error" : reason;
}

// Of a chain that the authority signed: whether it is another node's.
int check_peer(int good, X509_STORE_CTX* store) {
  if (good == 0 || X509_STORE_CTX_get_error_depth(store) > 0) {
    return good;
  }
  const auto* const ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const auto* const theirs = X509_get_subject_name(X509_STORE_CTX_get_current_cert(store));
  if (X509_NAME_cmp(theirs, X509_get_subject_name(SSL_get_certificate(ssl))) == 0) {
    return 1;
  }
  X509_STORE_CTX_set_error(store, X509_V_ERR_APPLICATION_VERIFICATION);
  return 0;
}

// cert-manager leaves the subject empty by default, in the certificates of clients too. Nodes with
// a single PEM file keep the released rule, so that an upgrade cannot split their cluster.
int check_peer_and_names(int good, X509_STORE_CTX* store) {
  const int accepted = check_peer(good, store);
  if (accepted == 0 || X509_STORE_CTX_get_error_depth(store) > 0) {
    return accepted;
  }
  const auto* const ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const auto* const own = SSL_get_certificate(ssl);
  if (X509_NAME_entry_count(X509_get_subject_name(own)) > 0 ||
      share_a_name(own, X509_STORE_CTX_get_current_cert(store))) {
    return 1;
  }
  X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
  return 0;
}

// What an OpenSSL reason means for an operator, if its own text does not say so.
const char* cause_of(int reason, long verification) {
  if (reason == SSL_R_WRONG_VERSION_NUMBER) {
    return " (the other side does not use TLS)";
  }
  if (reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA) {
    return " (the other side does not trust the CA of this certificate)";
  }
  return verification == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN
             ? " (the other side's certificate is from another CA)"
             : "";
}

Result<void> check_file_sizes(std::initializer_list<std::string> files) {
  for (const auto& file : files) {
    if (std::error_code unknown;
        std::filesystem::file_size(file, unknown) > kMaxTlsFileBytes && !unknown) {
      return std::unexpected(tls_file_too_large(file));
    }
  }
  return {};
}

// Why a connection failed.
std::string explain(const SSL* ssl) {
  const bool is_proof = ERR_GET_REASON(ERR_peek_error()) == SSL_R_CERTIFICATE_VERIFY_FAILED;
  const auto found = SSL_get_verify_result(ssl);
  const auto* const cause = cause_of(ERR_GET_REASON(ERR_peek_error()), found);
  return take_error() +
         (!is_proof ? ""
          : found == X509_V_ERR_HOSTNAME_MISMATCH &&
                  SSL_get_verify_callback(ssl) == check_peer_and_names
              ? ": node certificates without a subject must share an alternative name"
          : found == X509_V_ERR_APPLICATION_VERIFICATION
              ? fmt::format(": a node's certificate must have the subject {}",
                            subject_of(SSL_get_certificate(ssl)))
              : fmt::format(": {}", X509_verify_cert_error_string(found))) +
         cause;
}

// The context begins with the system's policy. This only raises its minimum version, and moves the
// TLS 1.2 ciphers with forward secrecy to the front of its list.
void tighten_system_policy(SSL_CTX* context) {
  if (SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION) {
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  }
  std::string ephemeral;
  std::string others;
  const auto* const ciphers = SSL_CTX_get_ciphers(context);
  for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); ++i) {
    const auto* const cipher = sk_SSL_CIPHER_value(ciphers, i);
    const int exchange = SSL_CIPHER_get_kx_nid(cipher);
    if (exchange != NID_kx_any) {  // TLS 1.3 has a list of its own
      auto& list = exchange == NID_kx_ecdhe || exchange == NID_kx_dhe ? ephemeral : others;
      list.append(SSL_CIPHER_get_name(cipher)).append(":");
    }
  }
  if (!ephemeral.empty()) {
    SSL_CTX_set_cipher_list(context, (ephemeral + others).c_str());
  }
  // A client that lists ChaCha20 first usually lacks AES instructions.
  SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
}

}  // namespace

TlsStream::TlsStream(SSL* ssl, int socket) : socket_(socket), ssl_(ssl) {
  CHECK(ssl != nullptr);
  auto* const bio = BIO_new(socket_calls());
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
}

// OpenSSL's own do not tell that a read took all there was, which saves the next one.
const BIO_METHOD* TlsStream::socket_calls() {
  static const auto* const kCalls = [] {
    auto* const calls = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "kvorum socket");
    CHECK(calls != nullptr);
    BIO_meth_set_read(calls, read_socket);
    BIO_meth_set_write(calls, write_socket);
    BIO_meth_set_ctrl(calls, control_socket);
    return calls;
  }();
  return kCalls;
}

int TlsStream::read_socket(BIO* bio, char* into, int size) {
  auto& stream = *static_cast<TlsStream*>(BIO_get_data(bio));
  const auto count = ::recv(stream.socket_, into, static_cast<std::size_t>(size), MSG_DONTWAIT);
  BIO_clear_retry_flags(bio);
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
    BIO_set_retry_read(bio);
  }
  stream.is_drained_ = count < size;
  stream.has_ended_ = count == 0;
  return static_cast<int>(count);
}

int TlsStream::write_socket(BIO* bio, const char* from, int size) {
  constexpr int kFlags = MSG_DONTWAIT | MSG_NOSIGNAL;
  auto& stream = *static_cast<TlsStream*>(BIO_get_data(bio));
  auto& update = stream.unsent_key_update_;
  BIO_clear_retry_flags(bio);
  if (stream.is_updating_key_) {
    update.append(from, static_cast<std::size_t>(size));
    return size;
  }
  ssize_t count = 0;
  while (!update.empty() &&
         (count = ::send(stream.socket_, update.data(), update.size(), kFlags)) >= 0) {
    update.erase(0, static_cast<std::size_t>(count));
  }
  if (update.empty()) {
    count = ::send(stream.socket_, from, static_cast<std::size_t>(size), kFlags);
  }
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
    BIO_set_retry_write(bio);
  }
  return static_cast<int>(count);
}

long TlsStream::control_socket(BIO* bio, int what, long, void*) {
  if (what == BIO_CTRL_EOF) {
    return static_cast<const TlsStream*>(BIO_get_data(bio))->has_ended_ ? 1 : 0;
  }
  return what == BIO_CTRL_FLUSH ? 1 : 0;
}

TlsStream::Greeting TlsStream::greet() {
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    return Greeting::kDone;
  }
  const bool writes = SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_WRITE;
  if (fail(result) < 0 && errno == EAGAIN) {
    return writes ? Greeting::kWrites : Greeting::kReads;
  }
  why_ = why_.empty() ? "the connection closed during the handshake" : why_;
  return Greeting::kFailed;
}

ssize_t TlsStream::receive(char* into, std::size_t size) {
  is_drained_ = false;  // something may have come since, unless this call finds nothing more
  ERR_clear_error();
  const int result =
      SSL_read(ssl_.get(), into, static_cast<int>(std::min<std::size_t>(size, INT_MAX)));
  return result > 0 ? result : fail(result);
}

// A call takes one record; the socket has room for more.
ssize_t TlsStream::send(const char* from, std::size_t size) {
  std::size_t sent = 0;
  while (sent < size) {
    ERR_clear_error();
    const auto part = static_cast<int>(std::min<std::size_t>(size - sent, INT_MAX));
    const int result = SSL_write(ssl_.get(), from + sent, part);
    if (result <= 0) {
      const auto failed = fail(result);
      if (failed == 0) {
        errno = EPIPE;
      }
      return sent > 0 && errno == EAGAIN ? static_cast<ssize_t>(sent) : -1;
    }
    sent += static_cast<std::size_t>(result);
    encrypted_bytes_ += static_cast<std::uint64_t>(result) + kRecordCipherOverheadBytes;
    if (encrypted_bytes_ >= bytes_per_key_ && !update_key()) {
      return -1;
    }
  }
  return static_cast<ssize_t>(sent);
}

// Replaces the sending key. SSL_key_update(3) requires TLS 1.3 and no pending write, so this
// follows a successful write. The message goes to a buffer, because OpenSSL would not read while it
// waits for a full socket. The other side is not asked to update its key, so it need not write.
bool TlsStream::update_key() {
  encrypted_bytes_ = 0;
  if (SSL_version(ssl_.get()) < TLS1_3_VERSION) {
    return true;
  }
  is_updating_key_ = true;
  const bool updated = SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1 &&
                       SSL_do_handshake(ssl_.get()) == 1;
  is_updating_key_ = false;
  if (!updated) {
    broken_ = true;
    why_ = "cannot update the key: " + take_error();
    errno = EPROTO;
  }
  return updated;
}

// 0: the other side has ended.
ssize_t TlsStream::fail(int result) {
  const int saved = errno;
  switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
      errno = EAGAIN;
      return -1;
    case SSL_ERROR_ZERO_RETURN:
      return 0;
    case SSL_ERROR_SYSCALL:
      broken_ = true;
      errno = saved == EAGAIN || saved == EINTR ? EPIPE : saved;
      return saved == 0 ? 0 : -1;
    default:
      broken_ = true;
      why_ = explain(ssl_.get());
      errno = EPROTO;
      return -1;
  }
}

void TlsStream::end() {
  if (!broken_ && is_greeted()) {
    ERR_clear_error();
    SSL_shutdown(ssl_.get());
  }
}

Result<std::unique_ptr<TlsClient>> TlsClient::load(const std::string& authority,
                                                   const std::string& certificate,
                                                   const std::string& key) {
  if (const auto fit = check_file_sizes({authority, certificate, key}); !fit) {
    return std::unexpected(fit.error());
  }
  auto client = std::make_unique<TlsClient>();
  client->context_.reset(SSL_CTX_new(TLS_client_method()));
  auto* const raw = client->context_.get();
  CHECK(raw != nullptr);
  SSL_CTX_set_verify(raw, SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_mode(raw, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_read_ahead(raw, 1);  // a record's head and body with one call
  ERR_clear_error();
  if (SSL_CTX_load_verify_locations(raw, authority.c_str(), nullptr) != 1) {
    return kvorum::fail(ErrorCode::kConfig, "KVORUM_CACERT: {}: {}", authority, take_error());
  }
  trust_intermediate_without_root(raw);
  const char* const own = certificate.c_str();
  const char* const own_key = key.empty() ? own : key.c_str();
  if (!certificate.empty() && (SSL_CTX_use_certificate_chain_file(raw, own) != 1 ||
                               SSL_CTX_use_PrivateKey_file(raw, own_key, SSL_FILETYPE_PEM) != 1)) {
    return kvorum::fail(ErrorCode::kConfig, "KVORUM_CERT: {}: {}", certificate, take_error());
  }
  return client;
}

std::unique_ptr<TlsStream> TlsClient::connect(int socket, const std::string& host) const {
  auto* const ssl = SSL_new(context_.get());
  auto stream = std::make_unique<TlsStream>(ssl, socket);
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) != 1) {
    SSL_set1_host(ssl, host.c_str());
    SSL_set_tlsext_host_name(ssl, host.c_str());
  }
  SSL_set_connect_state(ssl);
  return stream;
}

Tls::Context Tls::make_context() {
  Context context(SSL_CTX_new(TLS_method()));
  CHECK(context != nullptr);
  auto* const raw = context.get();
  tighten_system_policy(raw);
  SSL_CTX_set_options(
      raw, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_mode(raw, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                            SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_read_ahead(raw, 1);  // a record's head and body with one call
  SSL_CTX_set_num_tickets(raw, 0);
  // Without a name whoever proves itself could not resume a session.
  constexpr unsigned char kName[] = {'k', 'v'};
  SSL_CTX_set_session_id_context(raw, kName, sizeof(kName));
  return context;
}

Result<Tls::Context> Tls::make_context(const TlsOptions& options) {
  auto context = make_context();
  auto* const raw = context.get();
  ERR_clear_error();
  // OpenSSL would otherwise wait on the terminal for the passphrase of an encrypted key.
  SSL_CTX_set_default_passwd_cb(raw, [](char*, int, int, void*) { return -1; });
  const auto& key = options.key_file.empty() ? options.file : options.key_file;
  const auto& ca = options.ca_file.empty() ? options.file : options.ca_file;
  const auto unusable = [&](const std::string& file, const std::string& content) {
    const bool is_combined = options.key_file.empty() && options.ca_file.empty();
    return kvorum::fail(ErrorCode::kConfig, "{}: {}; the file must contain {}, in PEM format", file,
                        take_error(),
                        is_combined ? "a certificate, its key and the CA certificate" : content);
  };
  if (SSL_CTX_use_certificate_chain_file(raw, options.file.c_str()) != 1) {
    return unusable(options.file, "a certificate and its chain");
  }
  if (SSL_CTX_use_PrivateKey_file(raw, key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(raw) != 1) {
    return unusable(key, "the unencrypted private key of " + options.file);
  }
  if (SSL_CTX_load_verify_locations(raw, ca.c_str(), nullptr) != 1) {
    return unusable(ca, "CA certificates");
  }
  if (options.ca_file.empty()) {
    trust_intermediate_without_root(raw);
  } else {  // each of its certificates is trusted, also an intermediate CA beside another root
    X509_STORE_set_flags(SSL_CTX_get_cert_store(raw), X509_V_FLAG_PARTIAL_CHAIN);
  }
  return context;
}

Result<std::unique_ptr<Tls>> Tls::load(const TlsOptions& options) {
  constexpr int kProves = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  if (const auto fit = check_file_sizes({options.file, options.key_file, options.ca_file}); !fit) {
    return std::unexpected(fit.error());
  }
  auto tls = std::make_unique<Tls>();
  if (!options.file.empty()) {
    auto clients = make_context(options);
    auto peers = clients ? make_context(options) : std::unexpected(clients.error());
    if (!peers) {
      return std::unexpected(peers.error());
    }
    tls->clients_ = std::move(*clients);
    tls->peers_ = std::move(*peers);
    SSL_CTX_set_verify(tls->clients_.get(), options.clients_prove ? kProves : SSL_VERIFY_NONE,
                       nullptr);
  }
  if (!options.peer_secret.empty()) {
    tls->peers_ = make_context();
    if (const auto used =
            use_secret(tls->peers_.get(), options.peer_secret, options.peer_secret_text);
        !used) {
      return std::unexpected(used.error());
    }
  }
  SSL_CTX_set_verify(tls->peers_.get(), kProves,
                     options.key_file.empty() ? check_peer : check_peer_and_names);
  return tls;
}

std::unique_ptr<Tls> Tls::for_shared_keys() {
  auto tls = std::make_unique<Tls>();
  tls->peers_ = make_context();
  use_shared_keys(tls->peers_.get());
  // It trusts no CA, so a peer that shows a certificate instead of the key is refused.
  SSL_CTX_set_verify(tls->peers_.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  return tls;
}

std::optional<CertificateCheck> Tls::check(bool for_peers) const {
  return has_clients() ? std::optional(check_certificate(clients_.get(), for_peers)) : std::nullopt;
}

std::unique_ptr<TlsStream> Tls::accept(const Context& context, int socket) {
  auto* const ssl = SSL_new(context.get());
  auto stream = std::make_unique<TlsStream>(ssl, socket);
  SSL_set_accept_state(ssl);
  return stream;
}

std::unique_ptr<TlsStream> Tls::to_peer(int socket) const {
  auto* const ssl = SSL_new(peers_.get());
  auto stream = std::make_unique<TlsStream>(ssl, socket);
  SSL_set_connect_state(ssl);
  return stream;
}

}  // namespace kvorum::net
