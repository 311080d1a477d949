// ACL SETUSER and ACL DELUSER.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "access/users.h"
#include "model/command.h"
#include "model/meta.h"
#include "node/auth/user_store.h"
#include "node/cluster/metadata_change.h"
#include "node/commands/arguments.h"
#include "node/commands/commands.h"
#include "node/runtime.h"
#include "node/session/session.h"
#include "node/session/sessions.h"

namespace kvorum::node {

class UsersChange final : public MetadataChange {
 public:
  UsersChange(const Deps& deps, const UserStore& users, Args args)
      : MetadataChange(deps, kUsersRowKey, {}), users_(users), words_(pack(args)) {}

  Result<void> start(Session& session, const Command&) override;
  bool ready(Session& session) override { return is_durable() && MetadataChange::ready(session); }
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override;

 private:
  bool is_durable() const { return proposed() <= users_.directory().durable_version(); }
  Result<access::Users> next_users();
  // The nodes that have not confirmed the change, as text.
  std::string unconfirmed(const Session& session);

  const UserStore& users_;
  Bytes words_;  // packed
  std::int64_t deleted_ = 0;
};

bool is_users_change(Handler handler, Args args);
// Wakes the sessions whose first request is a UsersChange.
void wake_users_changes(const Sessions& sessions, Runtime& runtime);

}  // namespace kvorum::node
