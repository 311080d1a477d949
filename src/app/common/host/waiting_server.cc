#include "app/common/host/waiting_server.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <array>
#include <list>
#include <thread>
#include <utility>

#include "access/password.h"
#include "app/common/host/date_field.h"
#include "app/common/version.h"
#include "base/ascii.h"
#include "front/api_json.h"
#include "front/http_parser.h"
#include "front/http_response.h"
#include "net/listener.h"
#include "net/peers/channel.h"
#include "wire/resp.h"
#include "wire/resp_writer.h"

namespace kvorum::app {
namespace {

// A connection ends after this time or this much input, whichever comes first.
constexpr Duration kWaitingConnectionLife = 10s;
constexpr std::size_t kWaitingInputBytes = std::size_t{64} << 10;
constexpr Duration kWrongPasswordDelay = 500ms;
// Begins every error message. Older builds and the Helm chart recognize a waiting node by it.
constexpr ByteView kEmptyNodeMarker = "this node has no data yet: ";

front::HttpResponse answer_probe(ByteView target, const std::string& reason, bool is_empty) {
  const auto path = target.substr(0, target.find('?'));
  if (path == "/healthz") {
    return front::object_response(
        200, [](JsonWriter& json) { json.member("status", "ok").member("version", kVersion); });
  }
  if (path == "/readyz" || path == "/readyz/reads" || path == "/readyz/writes") {
    return front::object_response(503, [&](JsonWriter& json) {
      json.member("reads", "loading").member("writes", "loading").member("reason", reason);
    });
  }
  return front::error_response(
      {ErrorCode::kLoading, Bytes(is_empty ? kEmptyNodeMarker : "") + reason});
}

}  // namespace

// While the thread runs, only it uses these.
struct WaitingServer::State {
  Options options;
  std::string reason;
  std::size_t connections = 0;  // outlives the loop, whose handlers own them
  net::Loop loop;
  std::list<net::Listener> listeners;
  std::thread thread;
};

class WaitingServer::Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(State& state, net::Socket socket, bool is_http)
      : state_(state),
        channel_(std::move(socket)),
        deadline_(state.loop.io()),
        delay_(state.loop.io()),
        is_http_(is_http),
        logged_in_(state.options.password.empty()) {
    ++state_.connections;
  }
  ~Connection() { --state_.connections; }

  void start() {
    net::set_client_options(channel_.socket());
    deadline_.expires_after(kWaitingConnectionLife);
    deadline_.async_wait([self = shared_from_this()](const net::ErrorOf&) { self->close(); });
    channel_.socket().async_wait(net::Socket::wait_read,
                                 [self = shared_from_this()](const net::ErrorOf& failed) {
                                   failed ? self->close() : self->begin();
                                 });
  }

 private:
  // Probes may use plain HTTP, since they learn nothing but the reason for the wait.
  void begin() {
    const auto& options = state_.options.tls;
    const int socket = channel_.socket().native_handle();
    char first = 0;
    ::recv(socket, &first, 1, MSG_PEEK | MSG_DONTWAIT);
    if (options.file.empty() || (first != net::kTlsHandshake && (is_http_ || !options.required))) {
      return read();
    }
    if (first != net::kTlsHandshake) {
      return finish("-ERR this port requires TLS\r\n");
    }
    auto tls = net::Tls::load(options);  // the files may be replaced during a long wait
    if (!tls) {
      return close();
    }
    tls_ = std::move(*tls);
    channel_.greet(tls_->for_client(socket),
                   [self = shared_from_this()](const net::ErrorOf& failed) {
                     failed ? self->close() : self->read();
                   });
  }

  void read() {
    channel_.async_read_some(
        net::asio::buffer(buffer_),
        [self = shared_from_this()](const net::ErrorOf& failed, std::size_t count) {
          self->received_ += count;
          if (failed || !self->channel_.is_open() || self->received_ > kWaitingInputBytes) {
            return self->close();
          }
          const ByteView bytes(self->buffer_.data(), count);
          self->is_http_ ? self->on_http(bytes) : self->on_resp(bytes);
        });
  }

  void on_http(ByteView bytes) {
    using Status = front::HttpParser::Status;
    std::size_t used = 0;
    const auto status = http_.next(bytes, used);
    if (status == Status::kNeedMore) {
      return read();
    }
    const auto& request = http_.request();
    Bytes out;
    DateField date;
    front::append_response(
        status == Status::kRequest
            ? answer_probe(request.target, state_.reason, state_.options.clients.has_value())
            : front::error_response(http_.refusal().status, "ERR", http_.refusal().why),
        {.head = request.method == front::Method::kHead, .close = true, .date = date.now()}, out);
    finish(out);
  }

  void on_resp(ByteView bytes) {
    using Status = wire::RequestParser::Status;
    Bytes out;
    resp_.feed(bytes);
    for (auto status = resp_.next(); status != Status::kNeedMore; status = resp_.next()) {
      if (status != Status::kRequest) {
        return finish(out + "-ERR Protocol error\r\n");
      }
      const auto args = resp_.args();
      if (same_word(args[0], "AUTH") && !log_in(args.back())) {
        return refuse_login(std::move(out));
      }
      answer(args, out);
    }
    resp_.keep();
    channel_.write_some(out);
    read();
  }

  bool log_in(ByteView password) {
    const auto& hash = state_.options.password;
    logged_in_ = hash.empty() || access::same_secret(access::hash_password(password), hash);
    return logged_in_;
  }

  void refuse_login(Bytes out) {
    out += fmt::format("-WRONGPASS {}it accepts only its own requirepass\r\n", kEmptyNodeMarker);
    delay_.expires_after(kWrongPasswordDelay);
    delay_.async_wait([self = shared_from_this(), out = std::move(out)](const net::ErrorOf&) {
      self->finish(out);
    });
  }

  void answer(std::span<const ByteView> args, Bytes& out) const {
    wire::RespWriter reply(out);
    if (same_word(args[0], "AUTH")) {
      return reply.status("OK");
    }
    if (args.size() != 2 || !same_word(args[0], "KV.MEMBERS") ||
        !same_word(args[1], kDescribeEmptyNode)) {
      return reply.error({ErrorCode::kLoading, Bytes(kEmptyNodeMarker) + state_.reason});
    }
    if (!logged_in_) {
      return reply.error({ErrorCode::kNoAuth, {}});
    }
    const auto& fields = state_.options.description;
    reply.array(fields.size());
    for (const auto& field : fields) {
      reply.bulk(field);
    }
  }

  void finish(ByteView last) {
    if (channel_.is_open()) {
      channel_.write_some(last);
    }
    close();
  }

  void close() {
    deadline_.cancel();
    channel_.close();
  }

  State& state_;
  std::unique_ptr<net::Tls> tls_;
  net::Channel channel_;
  net::Timer deadline_;
  net::Timer delay_;
  const bool is_http_;
  bool logged_in_;
  std::size_t received_ = 0;
  std::array<char, 4096> buffer_{};
  wire::RequestParser resp_{{.bulk_bytes = kWaitingInputBytes}};
  front::HttpParser http_{{.body_bytes = kWaitingInputBytes}};
};

WaitingServer::WaitingServer(Options options) : state_(std::make_unique<State>()) {
  state_->options = std::move(options);
}

WaitingServer::~WaitingServer() {
  state_->loop.io().stop();
  if (state_->thread.joinable()) {
    state_->thread.join();
  }
}

Result<std::unique_ptr<WaitingServer>> WaitingServer::open(Options options, std::string reason) {
  std::unique_ptr<WaitingServer> server(new WaitingServer(std::move(options)));
  auto& state = *server->state_;
  state.reason = std::move(reason);
  const auto listen = [&state](const net::Address& address, bool is_http) {
    auto& listener = state.listeners.emplace_back(state.loop);
    return listener.open(address).transform([&] {
      listener.start([&state, is_http](net::Socket socket) {
        if (state.connections < kMaxConnections) {
          std::make_shared<Connection>(state, std::move(socket), is_http)->start();
        }
      });
    });
  };
  auto opened = state.options.clients ? listen(*state.options.clients, false) : Result<void>();
  for (const auto& address : state.options.http) {
    opened = opened && address.port != 0 ? listen(address, true) : opened;
  }
  if (!opened) {
    return fail(ErrorCode::kIo, "{}", opened.error().detail);
  }
  state.thread = std::thread([&state] { state.loop.io().run(); });
  return server;
}

void WaitingServer::set_reason(std::string reason) {
  net::asio::post(state_->loop.io(), [&state = *state_, reason = std::move(reason)]() mutable {
    state.reason = std::move(reason);
  });
}

}  // namespace kvorum::app
