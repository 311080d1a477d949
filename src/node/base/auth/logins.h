// Decides which user a session is: at connect, by password, and when the users change.
#pragma once

#include <cstdint>
#include <map>

#include "access/rules.h"
#include "node/base/auth/denial_log.h"
#include "node/base/auth/guesses.h"
#include "node/base/auth/login_log.h"
#include "node/base/auth/quotas.h"
#include "node/base/auth/user_store.h"
#include "node/base/options.h"
#include "node/base/runtime.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

class Logins {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    UserStore& users;
    Quotas& quotas;
    DenialLog& denials;
  };

  explicit Logins(const Deps& deps) : deps_(deps) {}

  void on_connect(Session& session);
  // Makes the session the default user, if that needs no password.
  void reset(Session& session);
  Result<void> log_in(Session& session, ByteView name, ByteView password, ByteView command);
  // When the session may next try to log in as `name`. It is woken then.
  Instant schedule(const Session& session, ByteView name);
  void tick();
  std::uint64_t failures() const { return login_log_.total(); }

  // Adopts the users that group 0 has applied, and closes the sessions that lost their login.
  void refresh();

 private:
  // The user of a session that has not logged in, or null.
  const access::User* implicit_user(const Session& session) const;
  void set_user(Session& session, const access::User* user);

  Deps deps_;
  Guesses guesses_;
  LoginLog login_log_;
  std::multimap<Instant, ConnId> waiting_logins_;
};

}  // namespace kvorum::node
