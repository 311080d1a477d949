// What users and addresses may take of this node: max-connections, max-commands and max-unread of
// ACL SETUSER, and of address_limits in the configuration.
#include "node/replica.h"

namespace kvorum::node {

// Whether this connection would be one more than the user may have.
bool Replica::is_crowded(const Session& session, const access::User& user) {
  const auto most = user.quota.connections;
  if (most == 0) {
    return false;
  }
  const auto& usage = usage_[user.name];
  return session.usage != &usage && usage.connections >= most;
}

Error Replica::crowd(const access::User& user) {
  return {ErrorCode::kBusy, fmt::format("user '{}' has {} connections to this node, and no more "
                                        "may be",
                                        user.name, user.quota.connections)};
}

bool Replica::may_connect(ByteView address) const {
  const auto most = options_.address_limits.connections;
  const auto found = host_usage_.find(host_of(address));
  return most == 0 || found == host_usage_.end() || found->second.connections < most;
}

void Replica::enter_host(Session& session) {
  const auto& limits = options_.address_limits;
  if (limits.connections != 0 || limits.commands != 0 || limits.unread != 0) {
    session.host_usage = &host_usage_[Bytes(host_of(session.address))];
    ++session.host_usage->connections;
  }
}

// Counts one more command. `whose`: "user" or "address".
Result<void> Replica::take(Usage& usage, const access::Quota& quota, ByteView whose,
                           ByteView name) const {
  if (quota.unread != 0 && usage.unread > quota.unread) {
    return fail(ErrorCode::kBusy, "{} '{}' has left {} bytes of replies unread; {} may be", whose,
                name, usage.unread, quota.unread);
  }
  if (now_.mono - usage.second >= 1s) {
    usage.second = now_.mono;
    usage.commands = 0;
  }
  if (quota.commands != 0 && ++usage.commands > quota.commands) {
    return fail(ErrorCode::kBusy, "{} '{}' may send {} commands a second to this node", whose, name,
                quota.commands);
  }
  return {};
}

Result<void> Replica::take_turn(const Session& session) const {
  if (session.host_usage != nullptr) {
    auto taken =
        take(*session.host_usage, options_.address_limits, "address", host_of(session.address));
    if (!taken) {
      return taken;
    }
  }
  return session.user == nullptr
             ? Result<void>()
             : take(*session.usage, session.user->quota, "user", session.user->name);
}

// Now and then: no connection is served while it leaves more than a megabyte unread, so little
// is added meanwhile.
void Replica::count_unread() {
  std::erase_if(host_usage_, [this](const auto& one) {
    return one.second.connections == 0 && now_.mono - one.second.second >= 1s;
  });
  for (auto* const usages : {&usage_, &host_usage_}) {
    for (auto& [name, usage] : *usages) {
      usage.unread = 0;
    }
  }
  for (const auto& [id, session] : sessions_) {
    const auto unread = session->limited ? connections_.unread(id) : 0;
    for (auto* const usage : {session->usage, session->host_usage}) {
      if (unread > 0 && usage != nullptr) {
        usage->unread += unread;
      }
    }
  }
}

}  // namespace kvorum::node
