// Answers a numbered KV.ONCE write that this node refuses. The node cannot tell a retry from a
// first attempt, and another attempt may be applied already, or still be on its way.
//
// - A verdict on the command, such as OOM or NOPERM, is logged in the command's place. The attempt
//   that comes first in the log decides the reply of those on their way. An attempt that is made
//   later names the refusal, and replaces it.
// - A condition of this node, such as a full disk or a quota, writes nothing. A linearizable read
//   returns the stored reply, or else UNKNOWN, so that the client can retry elsewhere or later.
#pragma once

#include <optional>

#include "model/command.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/session/sessions.h"
#include "node/dispatch/once_builder.h"
#include "node/dispatch/router.h"

namespace kvorum::node {

class OnceRefusals {
 public:
  struct Deps {
    Sessions& sessions;
    const Keyspaces& keyspaces;
    const UserStore& users;
    const Router& router;
    const Partitions& partitions;
  };
  struct Replacement {
    RequestPtr request;
    Command command = {};  // borrows from the arguments, and from this object until the next call
  };

  explicit OnceRefusals(const Deps& deps) : deps_(deps) {}

  // `executed` is the transaction, if the request is its EXEC. Empty if the error is the reply,
  // because the request is no KV.ONCE write, or every attempt gets that error.
  std::optional<Replacement> replace(const Session& session, const Invocation& call,
                                     const Error& error, const Transaction* executed);
  // Lets a routed KV.ONCE write replace the refusal that this node has applied for its number. The
  // command then borrows from this object until the next call.
  void name_known_refusal(Command& command, std::optional<PartitionId> id, bool is_refusal = false);

 private:
  bool may_log(const Session& session, Args once, const Error& error) const;
  Command logged_refusal(const Session& session, const OnceNumbers& numbers, const Error& error);

  Deps deps_;
  Bytes argument_;  // of the last command
  Bytes mark_;
};

}  // namespace kvorum::node
