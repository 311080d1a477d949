#include "client/client.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "wire/resp.h"

namespace kvorum::client {

Result<std::unique_ptr<Transport>> connect_socket(const Endpoint& endpoint, Duration timeout) {
  return Connection::open(endpoint, timeout).transform([](Connection opened) {
    return std::unique_ptr<Transport>(std::make_unique<Connection>(std::move(opened)));
  });
}

void Client::add(const std::vector<Endpoint>& endpoints) {
  auto& known = options_.endpoints;
  for (const auto& endpoint : endpoints) {
    if (std::find(known.begin(), known.end(), endpoint) == known.end()) {
      known.push_back(endpoint);
    }
  }
}

void Client::set_endpoints(std::vector<Endpoint> endpoints) {
  const auto at = std::ranges::find(endpoints, endpoint());
  CHECK(at != endpoints.end(), "a client's new endpoints lack the current one");
  current_ = static_cast<std::size_t>(at - endpoints.begin());
  options_.endpoints = std::move(endpoints);
}

void Client::go_to(const Endpoint& endpoint) {
  const auto& known = options_.endpoints;
  const auto at = std::find(known.begin(), known.end(), endpoint);
  CHECK(at != known.end(), "a client goes to a node that it does not know");
  connection_.reset();
  current_ = static_cast<std::size_t>(at - known.begin());
}

Result<std::unique_ptr<Transport>> Client::open() {
  auto connection = options_.connect(endpoint(), options_.connect_timeout);
  if (connection && verifier_) {
    if (auto verified = verifier_(endpoint(), **connection); !verified) {
      return std::unexpected(std::move(verified.error()));
    }
  }
  for (std::size_t i = 0; connection && i < prelude_.size(); ++i) {
    auto sent = (*connection)->send(prelude_[i], options_.request_timeout);
    auto reply = sent ? (*connection)->receive(options_.request_timeout)
                      : Result<wire::Reply>(std::unexpected(std::move(sent.error())));
    if (!reply) {
      return std::unexpected(std::move(reply.error()));
    }
    if (reply->is_error()) {
      return fail(ErrorCode::kIo, "{} refused the connection's settings: {}", to_string(endpoint()),
                  reply->text);
    }
  }
  return connection;
}

Result<void> Client::connect() {
  if (connected()) {
    return {};
  }
  connection_.reset();
  if (stays_) {
    return fail(ErrorCode::kIo,
                "the connection was lost, and with it any transaction or other state");
  }
  Error last;
  for (std::size_t tries = 0; tries < options_.endpoints.size(); ++tries) {
    auto opened = open();
    if (opened) {
      connection_ = std::move(*opened);
      ++connections_;
      return {};
    }
    last = std::move(opened.error());
    current_ = (current_ + 1) % options_.endpoints.size();
  }
  return std::unexpected(std::move(last));
}

Result<wire::Reply> Client::call(std::span<const ByteView> args, Repeat repeat, Duration blocking) {
  Bytes request;
  wire::append_request(args, request);
  Error last;
  bool sent_before = false;
  repeated_ = false;
  const auto lost = [&]() -> Result<wire::Reply> {
    if (sent_before && repeat != Repeat::kHarmless) {
      return fail(ErrorCode::kUnknown, "{}; the outcome is unknown: it may have taken effect",
                  last.detail);
    }
    return std::unexpected(last);
  };
  // Every node may be met once by a connection that turns out to be dead, and once by a fresh one.
  for (std::size_t tries = 0; tries < options_.endpoints.size() + 1; ++tries) {
    if (auto connection = connect(); !connection) {
      last = std::move(connection.error());
      return lost();
    }
    if (auto sent = connection_->send(request, options_.request_timeout); !sent) {
      last = std::move(sent.error());
    } else {
      repeated_ = sent_before;
      sent_before = true;
      auto reply = connection_->receive(options_.request_timeout + blocking);
      if (reply) {
        return reply;
      }
      last = std::move(reply.error());
      sent_before = repeated_ || last.code != ErrorCode::kLoginRefused;  // else nothing was read
    }
    connection_.reset();
    if (sent_before && (repeat == Repeat::kNever || repeated_)) {
      break;
    }
    current_ = (current_ + 1) % options_.endpoints.size();
  }
  return lost();
}

Result<std::optional<wire::Reply>> Client::call_in_background(std::span<const ByteView> args,
                                                              Duration wait) {
  background_.reset();
  Bytes request;
  wire::append_request(args, request);
  auto connection = open();
  if (!connection) {
    return std::unexpected(std::move(connection.error()));
  }
  if (auto sent = (*connection)->send(request, options_.request_timeout); !sent) {
    return std::unexpected(std::move(sent.error()));
  }
  // Unlike receive(), this leaves the connection open after a timeout.
  wire::ReplyParser parser;
  parser.feed((*connection)->receive_bytes(wait).value_or(ByteView()));
  auto reply = parser.next().value_or(std::nullopt);
  if (!reply) {
    background_ = std::move(*connection);
  }
  return reply;
}

Result<void> Client::send(std::span<const ByteView> args) {
  if (!connection_) {
    return fail(ErrorCode::kIo, "the connection was lost");
  }
  Bytes request;
  wire::append_request(args, request);
  auto sent = connection_->send(request, options_.request_timeout);
  if (!sent) {
    connection_.reset();
  }
  return sent;
}

Result<wire::Reply> Client::receive() {
  if (!connection_) {
    return fail(ErrorCode::kIo, "the connection was lost");
  }
  auto reply = connection_->receive(options_.request_timeout);
  if (!reply) {
    connection_.reset();
  }
  return reply;
}

void Client::part_with(std::span<const ByteView> args) {
  if (connected()) {
    Bytes request;
    wire::append_request(args, request);
    // Whether it arrives is not our concern any more.
    static_cast<void>(connection_->send(request, options_.request_timeout));
    connection_.reset();
  }
}

}  // namespace kvorum::client
