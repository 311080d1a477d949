#include "client/connection.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl.hpp>
#include <boost/asio/write.hpp>
#include <cerrno>
#include <chrono>
#include <optional>
#include <utility>

#include "base/address.h"
#include "client/error_reply.h"
#include "client/failure_text.h"
#include "client/hello_reply.h"
#include "client/login.h"
#include "model/login_delay.h"
#include "model/tool_name.h"
#include "wire/resp.h"

namespace kvorum::client {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::size_t kReadBytes = std::size_t{64} << 10;

}  // namespace

std::string to_string(const Endpoint& endpoint) {
  return join_host_port(endpoint.host, endpoint.port);
}

struct Connection::State {
  explicit State(Endpoint to) : endpoint(std::move(to)), socket(io) {}

  // Runs what was started; when time is out, closes the socket, so that it ends. False: it took too
  // long.
  bool run(Duration timeout) {
    io.restart();
    io.run_for(timeout);
    if (io.stopped()) {
      return true;
    }
    error_code ignored;
    socket.close(ignored);
    io.run();
    return false;
  }

  std::unexpected<Error> broken(bool in_time, const error_code& error, const char* doing) const {
    const auto code = is_certificate_refusal(error) ? ErrorCode::kLoginRefused : ErrorCode::kIo;
    return fail(code, "{} {}: {}", doing, to_string(endpoint),
                in_time ? explain_failure(error, endpoint.host) : "timed out");
  }

  // Calls act(stream) with what bytes go over.
  template <class Act>
  void on_stream(Act act) {
    tls ? act(*tls) : act(socket);
  }

  // Begins a read into `chunk`. Both results are set when it completes.
  void start_read(error_code& error, std::size_t& count) {
    on_stream([&](auto& stream) {
      stream.async_read_some(asio::buffer(chunk),
                             [&](const error_code& result, std::size_t received) {
                               error = result;
                               count = received;
                             });
    });
  }

  // What a completed read has for the caller. A refusal of the connection precedes its end.
  ByteView take_read(error_code& error, std::size_t count) {
    if (error && error != asio::error::operation_aborted) {
      if (refusal = hello_reply.take_refusal(); !refusal.empty()) {
        error.clear();
        return refusal;
      }
    }
    return hello_reply.skip(ByteView(chunk.data(), count));
  }

  Endpoint endpoint;
  asio::io_context io{1};
  tcp::socket socket;
  std::optional<asio::ssl::context> trust;
  std::optional<asio::ssl::stream<tcp::socket&>> tls;
  wire::ReplyParser parser;
  bool sends_hello = false;  // ahead of the next request
  HelloReply hello_reply;
  Bytes refusal;
  bool has_replied = false;
  std::array<char, kReadBytes> chunk{};
};

Connection::Connection(std::unique_ptr<State> state) : state_(std::move(state)) {}
Connection::~Connection() = default;
Connection::Connection(Connection&&) noexcept = default;
Connection& Connection::operator=(Connection&&) noexcept = default;

const Endpoint& Connection::endpoint() const { return state_->endpoint; }

Result<Connection> Connection::open(const Endpoint& endpoint, Duration timeout) {
  return open(endpoint, find_trust(), timeout).and_then([timeout](Connection connection) {
    return connection.log_in(timeout).transform([&connection] {
      connection.state_->sends_hello = true;
      return std::move(connection);
    });
  });
}

Result<Connection> Connection::open(const Endpoint& endpoint, const std::optional<Trust>& trust,
                                    Duration timeout) {
  auto state = std::make_unique<State>(endpoint);
  error_code error;
  // Not under the time-out: the system's resolver has its own.
  const auto found =
      tcp::resolver(state->io).resolve(endpoint.host, std::to_string(endpoint.port), error);
  if (error) {
    return state->broken(true, error, "connecting to");
  }
  bool in_time = true;
  for (const auto& entry : found) {  // each gets a share of the time, in case one drops packets
    state->socket.close(error);
    state->socket.async_connect(entry.endpoint(),
                                [&error](const error_code& result) { error = result; });
    in_time = state->run(timeout / static_cast<Duration::rep>(found.size()));
    if (in_time && !error) {
      break;
    }
  }
  if (!in_time || error) {
    return state->broken(in_time, error, "connecting to");
  }
  state->socket.set_option(tcp::no_delay(true), error);
  Connection connection(std::move(state));
  auto begun = trust ? connection.secure(*trust, timeout) : Result<void>();
  if (!begun) {
    return std::unexpected(std::move(begun.error()));
  }
  return connection;
}

Result<void> Connection::secure(const Trust& trust, Duration timeout) {
  auto& context = state_->trust.emplace(asio::ssl::context::tls_client);
  error_code error;
  if (trust.authority.empty()) {
    context.set_default_verify_paths(error);
  } else {
    context.load_verify_file(trust.authority, error);
    // The file may hold an intermediate CA.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context.native_handle()),
                         X509_V_FLAG_PARTIAL_CHAIN);
  }
  if (error) {
    return fail(ErrorCode::kIo, "{}: {}: {}", trust.authority_setting, trust.authority,
                error.message());
  }
  if (!trust.certificate.empty()) {
    context.use_certificate_chain_file(trust.certificate, error);
    if (!error && trust.key.empty()) {
      context.use_private_key_file(trust.certificate, asio::ssl::context::pem, error);
    } else if (!error) {
      if (context.use_private_key_file(trust.key, asio::ssl::context::pem, error); error) {
        return fail(ErrorCode::kIo, "{} is not the private key of {}: {}", trust.key,
                    trust.certificate, error.message());
      }
    }
    if (error) {
      return fail(ErrorCode::kIo, "{}: {}: {}", trust.certificate_setting, trust.certificate,
                  error.message());
    }
  }
  auto& tls = state_->tls.emplace(state_->socket, context);
  tls.set_verify_mode(asio::ssl::verify_peer);
  if (trust.checks_host_name) {
    tls.set_verify_callback(asio::ssl::host_name_verification(endpoint().host));
  }
  if (asio::ip::make_address(endpoint().host, error); error) {  // only a name may be sent as SNI
    SSL_set_tlsext_host_name(tls.native_handle(), endpoint().host.c_str());
  }
  tls.async_handshake(asio::ssl::stream_base::client,
                      [&error](const error_code& result) { error = result; });
  const bool in_time = state_->run(timeout);
  if (const auto found = SSL_get_verify_result(tls.native_handle());
      in_time && error && found != X509_V_OK) {
    return fail(ErrorCode::kIo, "TLS with {}: the certificate of that node: {}",
                to_string(endpoint()),
                explain_verification(found, endpoint().host, trust.authority));
  }
  return in_time && !error ? Result<void>() : state_->broken(in_time, error, "TLS with");
}

Result<void> Connection::log_in(Duration timeout) {
  const auto login = find_login();
  if (!login) {
    return fail(ErrorCode::kIo, "{}", login.error().detail);
  }
  if (!*login) {
    return {};
  }
  const ByteView request[] = {"AUTH", (*login)->user, (*login)->password};
  Bytes bytes;
  wire::append_request(request, bytes);
  if (auto sent = send(bytes, timeout); !sent) {
    return sent;
  }
  const auto reply = receive(std::max<Duration>(timeout, kMaxLoginDelay + 1s));
  if (!reply) {
    return std::unexpected(reply.error());
  }
  const auto code =
      has_error_code(*reply, ErrorCode::kWrongPass) ? ErrorCode::kLoginRefused : ErrorCode::kIo;
  return reply->is_error() ? fail(code, "{} refused the login of '{}': {}", to_string(endpoint()),
                                  (*login)->user, reply->text)
                           : Result<void>();
}

Result<void> Connection::send(ByteView bytes, Duration timeout) {
  Bytes with_hello;
  if (std::exchange(state_->sends_hello, false)) {
    wire::append_request(kToolHello, with_hello);
    bytes = with_hello.append(bytes);
    state_->hello_reply.expect();
  }
  error_code error;
  std::size_t sent = 0;
  state_->on_stream([&](auto& stream) {
    asio::async_write(stream, asio::buffer(bytes.data(), bytes.size()),
                      [&](const error_code& result, std::size_t count) {
                        error = result;
                        sent = count;
                      });
  });
  const bool in_time = state_->run(timeout);
  if (sent == bytes.size()) {
    return {};
  }
  // With TLS 1.3, a node refuses a certificate after the handshake. Its alert precedes the reset.
  if (in_time && state_->tls && !state_->has_replied) {
    error_code alert;
    std::size_t count = 0;
    state_->start_read(alert, count);
    if (state_->run(timeout) && is_certificate_refusal(alert)) {
      error = alert;
    }
    state_->parser.feed(ByteView(state_->chunk.data(), count));
  }
  return state_->broken(in_time, error, "sending to");
}

Result<wire::Reply> Connection::receive(Duration timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (true) {
    auto reply = state_->parser.next();
    if (!reply && !state_->has_replied) {
      return fail(reply.error().code, "{}: {}; is that the port for Redis clients?",
                  to_string(endpoint()), reply.error().detail);
    }
    if (!reply) {
      return fail(reply.error().code, "{}: {}", to_string(endpoint()), reply.error().detail);
    }
    if (*reply) {
      state_->has_replied = true;
      return std::move(**reply);
    }
    error_code error;
    std::size_t count = 0;
    state_->start_read(error, count);
    const bool in_time = state_->run(deadline - std::chrono::steady_clock::now());
    const auto bytes = in_time ? state_->take_read(error, count) : ByteView();
    if (!in_time || error) {
      return state_->broken(in_time, error, "reading from");
    }
    state_->parser.feed(bytes);
  }
}

Result<ByteView> Connection::receive_bytes(Duration timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (true) {
    error_code error;
    std::size_t count = 0;
    state_->start_read(error, count);
    state_->io.restart();
    state_->io.run_for(deadline - std::chrono::steady_clock::now());
    while (!state_->io.stopped()) {  // TLS may begin another read after a cancelled one
      error_code ignored;
      state_->socket.cancel(ignored);
      state_->io.poll();
    }
    const auto bytes = state_->take_read(error, count);
    if (error && error != asio::error::operation_aborted) {
      return state_->broken(true, error, "reading from");
    }
    if (!bytes.empty() || count == 0) {
      return bytes;
    }
  }
}

bool Connection::alive() {
  char byte = 0;
  const auto seen = ::recv(state_->socket.native_handle(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
  return seen > 0 || (seen < 0 && (errno == EAGAIN || errno == EINTR));
}

}  // namespace kvorum::client
