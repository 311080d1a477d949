#include "node/base/auth/quotas.h"

#include <fmt/format.h>

namespace kvorum::node {

bool Quotas::may_connect(ByteView address) const {
  const auto most = runtime_.options().address_limits.connections;
  const auto found = host_usage_.find(host_of(address));
  return most == 0 || found == host_usage_.end() || found->second.connections < most;
}

void Quotas::on_connect(Session& session) {
  const auto& limits = runtime_.options().address_limits;
  if (limits.connections != 0 || limits.commands != 0 || limits.unread != 0) {
    session.login.host_usage = &host_usage_[Bytes(host_of(session.address))];
    ++session.login.host_usage->connections;
  }
}

void Quotas::on_disconnect(Session& session) {
  for (auto* usage : {session.login.usage, session.login.host_usage}) {
    if (usage != nullptr) {
      --usage->connections;
    }
  }
}

void Quotas::assign(Session& session, const access::User* user) {
  auto* const usage = user == nullptr ? nullptr : &usage_[user->name];
  if (session.login.usage != nullptr) {
    --session.login.usage->connections;
  }
  if (usage != nullptr) {
    ++usage->connections;
  }
  session.login.usage = usage;
  const auto limits = [](const access::Quota& quota) {
    return quota.commands != 0 || quota.unread != 0;
  };
  session.login.limited =
      limits(runtime_.options().address_limits) || (user != nullptr && limits(user->quota));
}

bool Quotas::is_full(const Session& session, const access::User& user) {
  const auto most = user.quota.connections;
  if (most == 0) {
    return false;
  }
  const auto& usage = usage_[user.name];
  return session.login.usage != &usage && usage.connections >= most;
}

Error Quotas::too_many_connections(const access::User& user) {
  return {ErrorCode::kBusy,
          fmt::format("user '{}' has reached its limit of {} connections to this node", user.name,
                      user.quota.connections)};
}

Result<void> Quotas::charge(const Session& session) const {
  if (session.login.host_usage != nullptr) {
    auto taken = charge_to(*session.login.host_usage, runtime_.options().address_limits, "address",
                           host_of(session.address));
    if (!taken) {
      return taken;
    }
  }
  return session.login.user == nullptr ? Result<void>()
                                       : charge_to(*session.login.usage, session.login.user->quota,
                                                   "user", session.login.user->name);
}

void Quotas::count_unread() {
  std::erase_if(host_usage_, [this](const auto& one) {
    return one.second.connections == 0 && runtime_.now().mono - one.second.second >= 1s;
  });
  for (auto* const usages : {&usage_, &host_usage_}) {
    for (auto& [name, usage] : *usages) {
      usage.unread = 0;
    }
  }
  for (const auto& [id, session] : sessions_) {
    const auto unread = session->login.limited ? sessions_.connections().unread(id) : 0;
    for (auto* const usage : {session->login.usage, session->login.host_usage}) {
      if (unread > 0 && usage != nullptr) {
        usage->unread += unread;
      }
    }
  }
}

void Quotas::forget_deleted(const access::Users& users) {
  std::erase_if(usage_, [&users](const auto& one) {
    return one.second.connections == 0 && users.find(one.first) == nullptr;
  });
}

Result<void> Quotas::charge_to(Usage& usage, const access::Quota& quota, ByteView whose,
                               ByteView name) const {
  if (quota.unread != 0 && usage.unread > quota.unread) {
    return fail(ErrorCode::kBusy, "{} '{}' has {} bytes of unread replies; the limit is {}", whose,
                name, usage.unread, quota.unread);
  }
  if (runtime_.now().mono - usage.second >= 1s) {
    usage.second = runtime_.now().mono;
    usage.commands = 0;
  }
  if (quota.commands != 0 && ++usage.commands > quota.commands) {
    return fail(ErrorCode::kBusy, "{} '{}' is limited to {} commands per second on this node",
                whose, name, quota.commands);
  }
  return {};
}

}  // namespace kvorum::node
