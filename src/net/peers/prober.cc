#include "net/peers/prober.h"

#include <memory>
#include <utility>

#include "base/address.h"
#include "net/peers/channel.h"
#include "net/peers/dialer.h"
#include "net/socket.h"

namespace kvorum::net {
namespace {

class Probing : public std::enable_shared_from_this<Probing> {
 public:
  Probing(Loop& loop, const Tls* tls, Duration timeout,
          std::function<void(const std::string&)> done)
      : tls_(tls),
        timeout_(timeout),
        done_(std::move(done)),
        channel_(Socket(loop.io())),
        dialer_(loop, timeout),
        timer_(loop.io()) {}

  void start(const Address& target) {
    dialer_.dial(target.host, target.port,
                 [self = shared_from_this(), hint = refused_connection_hint(target.host)](
                     const ErrorOf& failed, Socket socket) {
                   failed ? self->finish(failed.message() +
                                         (failed == asio::error::connection_refused ? hint : ""))
                          : self->greet(std::move(socket));
                 });
  }

 private:
  void greet(Socket socket) {
    channel_.reset(std::move(socket));
    timer_.expires_after(timeout_);
    timer_.async_wait(
        [self = shared_from_this()](const ErrorOf&) { self->finish("no answer in time"); });
    set_peer_options(channel_.socket());
    channel_.greet(tls_ == nullptr ? nullptr : tls_->to_peer(channel_.socket().native_handle()),
                   [self = shared_from_this()](const ErrorOf& failed) {
                     self->finish(failed ? self->channel_.why(failed) : std::string());
                   });
  }

  void finish(const std::string& failure) {
    if (const auto done = std::exchange(done_, nullptr)) {
      timer_.cancel();
      channel_.close();
      done(failure);
    }
  }

  const Tls* tls_;
  Duration timeout_;
  std::function<void(const std::string&)> done_;  // null: answered
  Channel channel_;
  Dialer dialer_;
  Timer timer_;
};

}  // namespace

void probe(Loop& loop, const Address& target, const Tls* tls, Duration timeout,
           std::function<void(const std::string& failure)> done) {
  std::make_shared<Probing>(loop, tls, timeout, std::move(done))->start(target);
}

std::string probe_now(const Address& target, const Tls* tls, Duration timeout) {
  Loop loop;
  std::string result;
  probe(loop, target, tls, timeout, [&](const std::string& failure) {
    result = failure;
    loop.io().stop();
  });
  loop.io().run();
  return result;
}

}  // namespace kvorum::net
