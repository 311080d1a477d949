// ACL SETUSER and ACL DELUSER.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "access/users.h"
#include "commands/arguments.h"
#include "commands/commands.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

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
}  // namespace kvorum::node
