#include "node/base/auth/logins.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "access/password.h"
#include "access/users.h"
#include "commands/arguments.h"
#include "model/cluster/meta.h"
#include "node/base/auth/implicit_user.h"
#include "node/base/cluster/metadata_change.h"

namespace kvorum::node {
namespace {

// Whether the session's unanswered ACL command wrote this version of the users.
bool has_made(const Session& session, std::uint64_t users_version) {
  const auto* change = session.queue.empty() ? nullptr : session.queue.front().as<MetadataChange>();
  return change != nullptr && change->has_written(kUsersRowKey, users_version);
}

}  // namespace

void Logins::on_connect(Session& session) {
  deps_.quotas.on_connect(session);
  reset(session);
  if (session.login.crowded) {
    deps_.quotas.on_rejected();
  }
}

void Logins::reset(Session& session) {
  const auto* user = implicit_user(session);
  session.login.crowded = user != nullptr && deps_.quotas.is_full(session, *user);
  set_user(session, session.login.crowded ? nullptr : user);
  session.login.has_proved = false;
  session.login.unverified_password.clear();
}

Result<void> Logins::log_in(Session& session, ByteView name, ByteView password, ByteView command) {
  const auto* user = deps_.users.current().log_in(name, password);
  if (user == nullptr) {
    if (deps_.users.current().find_by_password(name, access::hash_password(password)) == nullptr) {
      guesses_.failed(name, session.address, deps_.runtime.now().mono);
    }
    if (!deps_.users.directory().is_known()) {
      return std::unexpected(users_unknown());
    }
    login_log_.failed(name, session.address, deps_.runtime.now().mono, deps_.runtime.log_lines());
    deps_.denials.add({"auth", "toplevel", std::string(command),
                       std::string(name.substr(0, kShownWord)),
                       client_line(session, deps_.sessions.connections(), deps_.runtime.now().mono),
                       1, deps_.runtime.now().mono, deps_.runtime.now().mono});
    return fail(ErrorCode::kWrongPass);
  }
  if (deps_.quotas.is_full(session, *user)) {
    deps_.quotas.on_rejected();
    return std::unexpected(deps_.quotas.too_many_connections(*user));
  }
  set_user(session, user);
  session.login.crowded = false;
  session.login.has_proved = true;
  session.login.unverified_password =
      deps_.users.directory().is_known() ? Bytes() : access::hash_password(password);
  return {};
}

Instant Logins::schedule(const Session& session, ByteView name) {
  const auto now = deps_.runtime.now().mono;
  const auto due = now + guesses_.wait(name, session.address, now);
  if (due > now) {
    waiting_logins_.emplace(due, session.id);
  }
  return due;
}

void Logins::tick() {
  while (!waiting_logins_.empty() && waiting_logins_.begin()->first <= deps_.runtime.now().mono) {
    deps_.runtime.wake(waiting_logins_.begin()->second);
    waiting_logins_.erase(waiting_logins_.begin());
  }
  login_log_.tick(deps_.runtime.now().mono, deps_.runtime.log_lines());
}

void Logins::refresh() {
  const auto previous = deps_.users.refresh();
  if (previous == nullptr) {
    return;
  }
  std::set<ByteView> changed;
  for (const auto& [name, user] : deps_.users.current().all) {
    if (const auto* old = previous->find(name); old == nullptr || to_text(*old) != to_text(user)) {
      guesses_.forget(name);
      changed.insert(name);
    }
  }
  std::vector<ConnId> revoked;
  for (const auto& [id, session] : deps_.sessions) {
    if (session->login.user == nullptr) {
      session->ends ? void() : reset(*session);  // `default` may be open now
      continue;
    }
    // Who gave `default` a password knows it.
    session->login.has_proved =
        session->login.has_proved ||
        (implicit_user(*session) == nullptr && has_made(*session, deps_.users.current().version));
    const auto* user = session->login.has_proved
                           ? deps_.users.current().find(session->login.user->name)
                           : implicit_user(*session);
    if (deps_.users.directory().is_known() && !session->login.unverified_password.empty()) {
      user = deps_.users.current().log_in_hashed(
          session->login.user->name, std::exchange(session->login.unverified_password, {}));
    }
    const bool stays = user != nullptr && user->on;
    if (!stays) {
      revoked.push_back(id);
    } else if (user->name != session->login.user->name || changed.contains(user->name)) {
      session->transaction.refuse();  // its commands were allowed by other rules
      deps_.sessions.connections().on_session_outdated(id);
    }
    set_user(*session, stays ? user : nullptr);
  }
  deps_.quotas.forget_deleted(deps_.users.current());
  std::sort(revoked.begin(), revoked.end());
  for (const auto id : revoked) {
    deps_.pipeline.close_with(*deps_.sessions.find(id), {ErrorCode::kNoAuth, {}});
  }
}

const access::User* Logins::implicit_user(const Session& session) const {
  return node::implicit_user(session.door, deps_.users.current(), deps_.runtime.options());
}

void Logins::set_user(Session& session, const access::User* user) {
  session.login.user = user;
  session.login.may_do_all =
      user != nullptr && user->may_do_all() && deps_.users.directory().is_known();
  session.login.rights.clear();
  deps_.quotas.assign(session, user);
}

}  // namespace kvorum::node
