#include "load_generator/connection.h"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <cerrno>
#include <chrono>
#include <cstring>

namespace kvorum::load {

namespace asio = boost::asio;
using asio::ip::tcp;

Instant clock_now() { return Instant(std::chrono::steady_clock::now().time_since_epoch()); }

Connection::Connection(const Parts& parts, std::size_t pipeline)
    : host_(parts.host),
      prelude_(parts.prelude),
      tally_(parts.tally),
      socket_(parts.io),
      believes_(parts.tls),
      lane_(parts.plan, parts.tally, pipeline) {}

void Connection::connect(const Target& target) {
  CHECK(is_down());
  target_ = &target;
  state_ = State::kConnecting;
  heard_ = clock_now();
  socket_.async_connect(target.address, [this, life = life_](const ErrorOf& failed) {
    if (life == life_) {
      on_connected(failed);
    }
  });
}

void Connection::on_connected(const ErrorOf& failed) {
  if (failed) {
    return fail(failed.message());
  }
  ErrorOf ignored;
  socket_.set_option(tcp::no_delay(true), ignored);
  socket_.non_blocking(true, ignored);
  if (believes_ == nullptr) {
    return begin();
  }
  state_ = State::kGreeting;
  tls_ = believes_->connect(socket_.native_handle(), target_->name.host);
  secure();
}

template <class Act>
void Connection::wait(Socket::wait_type what, Act act) {
  socket_.async_wait(what, [this, act, life = life_](const ErrorOf& failed) {
    if (life == life_) {
      failed ? fail(failed.message()) : act();
    }
  });
}

void Connection::secure() {
  switch (tls_->greet()) {
    case net::TlsStream::Greeting::kReads:
      return wait(Socket::wait_read, [this] { secure(); });
    case net::TlsStream::Greeting::kWrites:
      return wait(Socket::wait_write, [this] { secure(); });
    case net::TlsStream::Greeting::kFailed:
      return fail("TLS: " + tls_->why());
    case net::TlsStream::Greeting::kDone:
      return begin();
  }
}

void Connection::begin() {
  if (prelude_.count == 0) {
    become_up(clock_now());
  } else {
    state_ = State::kGreeting;
    greetings_ = 0;
    greeting_ = ReplyScanner();
    out_ = prelude_.requests;
    flush();
  }
  if (!is_down()) {
    read();
  }
}

void Connection::become_up(Instant now) {
  state_ = State::kUp;
  heard_ = now;
  host_.up(*this, now);
}

// Until nothing is left, also of what was decrypted already.
void Connection::read_tls() {
  const auto life = life_;
  do {
    const auto count = tls_->receive(buffer_.data(), buffer_.size());
    if (count < 0 && errno == EAGAIN) {
      break;
    }
    if (count <= 0) {
      return fail(count == 0
                      ? "the node closed the connection"
                      : "TLS: " + (tls_->why().empty() ? std::strerror(errno) : tls_->why()));
    }
    on_read({}, static_cast<std::size_t>(count));
  } while (life == life_ && tls_->may_have_more());
  if (life == life_) {
    wait(Socket::wait_read, [this] { read_tls(); });
  }
}

void Connection::read() {
  if (tls_ != nullptr) {
    return read_tls();
  }
  socket_.async_read_some(asio::buffer(buffer_),
                          [this, life = life_](const ErrorOf& failed, std::size_t count) {
                            if (life == life_) {
                              on_read(failed, count);
                            }
                          });
}

void Connection::on_read(const ErrorOf& failed, std::size_t count) {
  if (failed) {
    return fail(failed == asio::error::eof ? "the node closed the connection" : failed.message());
  }
  const auto life = life_;
  const auto now = clock_now();
  const ByteView bytes(buffer_.data(), count);
  heard_ = now;
  if (state_ == State::kGreeting) {
    greet(bytes, now);
  } else {
    tally_.bytes_received += count;
    const auto before = lane_.in_flight();
    const bool understood = lane_.take(bytes, now);
    host_.moved(*this, before - lane_.in_flight(), now);
    if (!understood) {
      return fail("the node sent a malformed or unexpected reply");
    }
  }
  if (life == life_ && tls_ == nullptr) {
    read();
  }
}

void Connection::greet(ByteView bytes, Instant now) {
  std::string refusal;
  const auto on_reply = [this, &refusal](ReplyScanner::What what, ByteView text) {
    ++greetings_;
    const bool may_fail = prelude_.last_may_fail && greetings_ == prelude_.count &&
                          !text.starts_with("ERR max number");
    if (what == ReplyScanner::What::kError && !may_fail && refusal.empty()) {
      refusal = text;
    }
  };
  if (!greeting_.feed(bytes, on_reply) || greetings_ > prelude_.count) {
    return fail("the node sent a malformed or unexpected reply");
  }
  if (!refusal.empty()) {
    return fail("the node refused the connection's settings: " + refusal);
  }
  if (greetings_ == prelude_.count) {
    become_up(now);
  }
}

std::size_t Connection::write(ErrorOf& failed) {
  const auto* const from = out_.data() + sent_;
  const auto size = out_.size() - sent_;
  if (tls_ == nullptr) {
    return socket_.write_some(asio::buffer(from, size), failed);
  }
  const auto count = tls_->send(from, size);
  if (count < 0) {
    failed = ErrorOf(errno, boost::system::system_category());
  }
  return count < 0 ? 0 : static_cast<std::size_t>(count);
}

void Connection::flush() {
  if (writing_ || is_down()) {
    return;
  }
  ErrorOf failed;
  const auto count = write(failed);
  if (failed && failed != asio::error::would_block) {
    return fail(failed.message());
  }
  sent_ += count;
  tally_.bytes_sent += is_up() ? count : 0;
  if (sent_ < out_.size()) {
    return wait_writable();
  }
  out_.clear();
  sent_ = 0;
}

void Connection::wait_writable() {
  writing_ = true;
  wait(Socket::wait_write, [this] {
    writing_ = false;
    flush();
    if (is_up()) {
      host_.moved(*this, 0, clock_now());
    }
  });
}

void Connection::check(Instant now) {
  if (state_ == State::kConnecting && now - heard_ > kConnectPatience) {
    return fail("connecting timed out");
  }
  const bool owes = state_ == State::kGreeting || (is_up() && lane_.in_flight() > 0);
  if (owes && now - heard_ > kReplyPatience) {
    fail("the node did not answer in time");
  }
}

void Connection::fail(const std::string& why) {
  if (is_down()) {
    return;
  }
  const bool broke = is_up();
  state_ = State::kDown;
  ++life_;
  ErrorOf ignored;
  tls_.reset();
  socket_.close(ignored);
  out_.clear();
  sent_ = 0;
  writing_ = false;
  const auto lost = lane_.in_flight();
  lane_.lose(why);
  host_.down(*this, {broke, lost, why});
}

}  // namespace kvorum::load
