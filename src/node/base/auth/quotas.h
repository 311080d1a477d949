// Limits on connections, command rate and unread replies, for each user and each client address.
#pragma once

#include <cstdint>
#include <map>

#include "access/rules.h"
#include "access/users.h"
#include "base/address.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

// The host of host:port.
inline ByteView host_of(ByteView address) { return split_host_port(address).host; }

// What the connections of one user or address use of this node.
struct Usage {
  std::size_t connections = 0;
  std::size_t unread = 0;  // bytes of replies, when somebody looked last
  Instant second;          // that is counted, and its commands
  std::uint64_t commands = 0;
};

class Quotas {
 public:
  Quotas(Runtime& runtime, Sessions& sessions) : runtime_(runtime), sessions_(sessions) {}

  bool may_connect(ByteView address) const;
  void on_connect(Session& session);
  void on_disconnect(Session& session);
  // Counts the session for this user from now on, or for none.
  void assign(Session& session, const access::User* user);
  // Whether the session would exceed the user's connection limit, and the error for that.
  bool is_full(const Session& session, const access::User& user);
  static Error too_many_connections(const access::User& user);
  void on_rejected() { ++rejected_; }
  std::uint64_t rejected_connections() const { return rejected_; }

  // Counts one command, or refuses it.
  Result<void> charge(const Session& session) const;
  // Called periodically. That is enough, since a connection with many unread replies is not served.
  void count_unread();
  void forget_deleted(const access::Users& users);

 private:
  // `whose` is "user" or "address".
  Result<void> charge_to(Usage& usage, const access::Quota& quota, ByteView whose,
                         ByteView name) const;

  Runtime& runtime_;
  Sessions& sessions_;
  std::map<Bytes, Usage, std::less<>> usage_;       // by user
  std::map<Bytes, Usage, std::less<>> host_usage_;  // by address, if addresses have limits
  std::uint64_t rejected_ = 0;
};

}  // namespace kvorum::node
