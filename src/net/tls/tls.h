// TLS, by OpenSSL, on sockets that do not wait.
#pragma once

#include <openssl/ssl.h>
#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "net/tls/certificate_check.h"

namespace kvorum::net {

struct TlsOptions {
  // PEM: this node's certificate and its chain. Empty: none, and clients speak plain text.
  std::string file;
  std::string key_file;        // empty: the key is in `file`
  std::string ca_file;         // empty: the CA is in `file`
  bool clients_prove = false;  // they need a certificate of that authority, too
  // A file with what all nodes know, in place of certificates (peer_secret.h). If the secret is
  // given as text, this only names it in messages.
  std::string peer_secret;
  std::string peer_secret_text;
  bool required = true;  // false: who speaks plain text is served, too

  bool is_on() const { return !file.empty() || !peer_secret.empty(); }
};

inline constexpr std::size_t kMaxTlsFileBytes = std::size_t{4} << 20;  // of each of these files
inline Error tls_file_too_large(const std::string& file) {
  return {ErrorCode::kConfig, file + ": the file exceeds the limit of 4 MiB"};
}

// What a TLS connection begins with (RFC 8446, 5.1).
inline constexpr char kTlsHandshake = 22;

// One connection's. Reads and writes as recv() and send() do with MSG_DONTWAIT; what TLS itself has
// to say fails with EPROTO, and why() tells it.
class TlsStream {
 public:
  enum class Greeting : std::uint8_t { kDone, kReads, kWrites, kFailed };

  // One AES-GCM key may encrypt 2^24.5 full records (RFC 8446, 5.5), and this is 2^24. A lower
  // limit would needlessly disconnect clients with kernel TLS, many of which cannot update a key.
  static constexpr std::uint64_t kBytesPerKey = std::uint64_t{256} << 30;

  TlsStream(SSL* ssl, int socket);
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  // Goes on with the handshake; kReads and kWrites: call again once the socket can.
  Greeting greet();
  bool is_greeted() const { return SSL_is_init_finished(ssl_.get()) == 1; }
  ssize_t receive(char* into, std::size_t size);
  // False: the socket was empty, and nothing that came from it waits here.
  bool may_have_more() const { return !is_drained_ || SSL_has_pending(ssl_.get()) == 1; }
  ssize_t send(const char* from, std::size_t size);
  // Tells the other side that nothing more comes.
  void end();
  const std::string& why() const { return why_; }
  SSL* handle() { return ssl_.get(); }
  void set_bytes_per_key(std::uint64_t bytes) { bytes_per_key_ = bytes; }

 private:
  struct Free {
    void operator()(SSL* ssl) const { SSL_free(ssl); }
  };

  // What OpenSSL calls for the socket.
  static const BIO_METHOD* socket_calls();
  static int read_socket(BIO* bio, char* into, int size);
  static int write_socket(BIO* bio, const char* from, int size);
  static long control_socket(BIO* bio, int what, long number, void* at);
  bool update_key();
  ssize_t fail(int result);

  int socket_;
  bool is_drained_ = false;  // when it was read last
  bool has_ended_ = false;   // the other side sends no more
  std::unique_ptr<SSL, Free> ssl_;
  std::string why_;
  bool broken_ = false;
  std::uint64_t bytes_per_key_ = kBytesPerKey;
  std::uint64_t encrypted_bytes_ = 0;  // with the current sending key
  bool is_updating_key_ = false;
  Bytes unsent_key_update_;  // precedes the next record on the socket
};

struct FreeTls {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
};

// Whom a client believes, and what it shows if it is asked.
class TlsClient {
 public:
  // PEM files: the authority that signed the nodes' certificates; the client's own certificate, or
  // empty; its key, if that is in another file.
  static Result<std::unique_ptr<TlsClient>> load(const std::string& authority,
                                                 const std::string& certificate,
                                                 const std::string& key = {});
  std::unique_ptr<TlsStream> connect(int socket, const std::string& host) const;

 private:
  std::unique_ptr<SSL_CTX, FreeTls> context_;
};

// What a node shows and whom it believes. Peers must show a certificate of the same authority and
// the same subject: that is what belongs to a cluster, and no client has it. Or they know a secret.
class Tls {
 public:
  static Result<std::unique_ptr<Tls>> load(const TlsOptions& options);
  // Only for peers, whose connections each get their keys (peer_secret.h).
  static std::unique_ptr<Tls> for_shared_keys();

  bool has_clients() const { return clients_ != nullptr; }
  // See check_certificate(). Empty without a certificate.
  std::optional<CertificateCheck> check(bool for_peers) const;
  std::unique_ptr<TlsStream> for_client(int socket) const { return accept(clients_, socket); }
  std::unique_ptr<TlsStream> for_peer(int socket) const { return accept(peers_, socket); }
  std::unique_ptr<TlsStream> to_peer(int socket) const;

 private:
  using Context = std::unique_ptr<SSL_CTX, FreeTls>;

  static Context make_context();
  static Result<Context> make_context(const TlsOptions& options);
  static std::unique_ptr<TlsStream> accept(const Context& context, int socket);

  Context clients_;  // null: they speak plain text
  Context peers_;
};

}  // namespace kvorum::net
