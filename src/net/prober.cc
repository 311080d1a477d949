#include "net/prober.h"

#include <memory>
#include <utility>

#include "net/channel.h"
#include "net/socket.h"

namespace kvorum::net {
namespace {

class Probing : public std::enable_shared_from_this<Probing> {
 public:
  Probing(Loop& loop, const Tls* tls, std::function<void(const std::string&)> done)
      : tls_(tls),
        done_(std::move(done)),
        channel_(Socket(loop.io())),
        resolver_(loop.io()),
        timer_(loop.io()) {}

  void start(const Address& target, Duration timeout) {
    const auto self = shared_from_this();
    timer_.expires_after(timeout);
    timer_.async_wait([self](const ErrorOf&) { self->finish("no answer in time"); });
    resolver_.async_resolve(
        target.host, std::to_string(target.port),
        [self](const ErrorOf& failed, const Tcp::resolver::results_type& found) {
          failed || !self->done_ ? self->finish(failed.message())
                                 : self->connect(found.begin()->endpoint());
        });
  }

 private:
  void connect(const Tcp::endpoint& endpoint) {
    channel_.socket().async_connect(endpoint, [self = shared_from_this()](const ErrorOf& failed) {
      failed || !self->done_ ? self->finish(failed.message()) : self->greet();
    });
  }

  void greet() {
    set_peer_options(channel_.socket());
    channel_.greet(tls_ == nullptr ? nullptr : tls_->to_peer(channel_.socket().native_handle()),
                   [self = shared_from_this()](const ErrorOf& failed) {
                     self->finish(failed ? self->channel_.why(failed) : std::string());
                   });
  }

  void finish(const std::string& failure) {
    if (const auto done = std::exchange(done_, nullptr)) {
      timer_.cancel();
      resolver_.cancel();
      channel_.close();
      done(failure);
    }
  }

  const Tls* tls_;
  std::function<void(const std::string&)> done_;  // null: answered
  Channel channel_;
  Resolver resolver_;
  Timer timer_;
};

}  // namespace

void probe(Loop& loop, const Address& target, const Tls* tls, Duration timeout,
           std::function<void(const std::string& failure)> done) {
  std::make_shared<Probing>(loop, tls, std::move(done))->start(target, timeout);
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
