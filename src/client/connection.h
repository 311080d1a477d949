// One blocking connection to a node: requests out, replies in, each within a time-out.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"
#include "client/login.h"
#include "client/transport.h"
#include "wire/reply_parser.h"

namespace kvorum::client {

struct Endpoint {
  std::string host = "127.0.0.1";
  std::uint16_t port = 7001;

  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

std::string to_string(const Endpoint& endpoint);

class Connection final : public Transport {
 public:
  // With TLS and a login, where the environment says so (login.h). The login may take longer
  // than `timeout`, because a node delays it after wrong passwords. The first request carries the
  // tools' client name (model/tool_name.h).
  static Result<Connection> open(const Endpoint& endpoint, Duration timeout);
  // With this TLS configuration, if any, and without a login.
  static Result<Connection> open(const Endpoint& endpoint, const std::optional<Trust>& trust,
                                 Duration timeout);
  ~Connection() override;
  Connection(Connection&&) noexcept;
  Connection& operator=(Connection&&) noexcept;

  Result<void> send(ByteView bytes, Duration timeout) override;
  Result<wire::Reply> receive(Duration timeout) override;
  Result<ByteView> receive_bytes(Duration timeout) override;
  bool alive() override;

  const Endpoint& endpoint() const;

 private:
  struct State;
  Result<void> secure(const Trust& trust, Duration timeout);
  Result<void> log_in(Duration timeout);
  explicit Connection(std::unique_ptr<State> state);

  std::unique_ptr<State> state_;
};

}  // namespace kvorum::client
