#include "net/peers/dialer.h"

#include <algorithm>
#include <atomic>
#include <system_error>
#include <thread>
#include <utility>

namespace kvorum::net {
namespace {

constexpr Duration kLookupPoll = 5ms;
// How long a dial waits for fresh addresses if it knows earlier ones.
constexpr Duration kFreshLookupWait = 200ms;

}  // namespace

// Shared with a detached thread: getaddrinfo() cannot be cancelled, and must not delay a shutdown.
struct Dialer::Lookup {
  static std::shared_ptr<Lookup> start(const std::string& host) {
    static std::atomic<std::size_t> running = 0;
    auto lookup = std::make_shared<Lookup>();
    try {
      if (++running <= kMaxLookups) {
        std::thread([lookup, host] {
          lookup->run(host);
          --running;
        }).detach();
        return lookup;
      }
    } catch (const std::system_error&) {  // no thread is available
    }
    --running;
    lookup->failed = asio::error::host_not_found_try_again;
    lookup->finished = true;
    return lookup;
  }

  void run(const std::string& host) {
    try {
      asio::io_context io;
      for (const auto& entry : Resolver(io).resolve(host, "0")) {
        addresses.push_back(entry.endpoint().address());
      }
    } catch (const boost::system::system_error& error) {
      failed = error.code();
    }
    finished = true;
  }

  std::atomic<bool> finished = false;  // publishes the other two
  ErrorOf failed;
  std::vector<asio::ip::address> addresses;
};

void Dialer::dial(const std::string& host, std::uint16_t port, Done done) {
  cancel();
  port_ = port;
  if (std::exchange(host_, host) != host) {
    addresses_.clear();
    lookup_ = nullptr;
  }
  const auto pending = std::make_shared<const Done>(std::move(done));
  ErrorOf is_name;
  if (const auto literal = asio::ip::make_address(host, is_name); !is_name) {
    addresses_ = {literal};
    return connect(pending, 1);
  }
  if (lookup_ != nullptr && lookup_->finished) {
    collect_lookup();
  }
  if (lookup_ == nullptr) {
    lookup_ = Lookup::start(host);
  }
  await_lookup(pending, Loop::now().mono + kFreshLookupWait);
}

void Dialer::cancel() {
  ++step_;
  timer_.cancel();
  ErrorOf ignored;
  socket_.close(ignored);
}

void Dialer::rotate_addresses() {
  if (!addresses_.empty()) {
    std::rotate(addresses_.begin(), addresses_.begin() + 1, addresses_.end());
  }
}

void Dialer::await_lookup(const Pending& done, Instant use_known_at) {
  timer_.expires_after(kLookupPoll);
  timer_.async_wait([this, done, use_known_at, step = step_](const ErrorOf&) {
    if (step != step_) {
      return;
    }
    if (lookup_->finished) {
      if (const auto failed = collect_lookup(); addresses_.empty()) {
        return (*done)(failed ? failed : asio::error::host_not_found, Socket(loop_.io()));
      }
    } else if (addresses_.empty() || Loop::now().mono < use_known_at) {
      return await_lookup(done, use_known_at);
    }
    connect(done, addresses_.size());
  });
}

// Known addresses keep their order, and stay if the name server gave no answer.
ErrorOf Dialer::collect_lookup() {
  const auto lookup = std::exchange(lookup_, nullptr);
  if (lookup->failed != asio::error::host_not_found_try_again &&
      !std::ranges::is_permutation(addresses_, lookup->addresses)) {
    addresses_ = lookup->addresses;
  }
  return lookup->failed;
}

void Dialer::connect(const Pending& done, std::size_t untried) {
  const auto finish = [this, done, untried, step = step_](const ErrorOf& failed) {
    if (step != step_) {
      return;
    }
    Socket socket = failed ? Socket(loop_.io()) : std::move(socket_);
    cancel();
    if (failed) {
      rotate_addresses();
    }
    if (failed && untried > 1) {
      return connect(done, untried - 1);
    }
    (*done)(failed, std::move(socket));
  };
  timer_.expires_after(timeout_);
  timer_.async_wait([finish](const ErrorOf&) { finish(asio::error::timed_out); });
  socket_.async_connect({addresses_.front(), port_}, finish);
}

}  // namespace kvorum::net
