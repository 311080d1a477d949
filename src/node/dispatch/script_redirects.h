// Runs a script without declared keys in the partition of the first key that it touches.
//
// The script starts in the keyspace's first partition, which stops it if that key is elsewhere, and
// replies with a redirect (kv/evaluation/redirect.h). A write follows the redirect only once that
// is committed, so no resend can still run in the first partition.
#pragma once

#include "model/calls.h"
#include "model/command.h"
#include "node/cluster/keyspaces.h"
#include "node/cluster/version_gate.h"
#include "node/dispatch/router.h"
#include "node/eviction/memory_limit.h"
#include "node/session/request.h"
#include "node/session/session.h"

namespace kvorum::node {

class ScriptRedirects {
 public:
  struct Deps {
    const VersionGate& version;
    const Keyspaces& keyspaces;
    const Router& router;
    MemoryLimit& memory_limit;
  };

  explicit ScriptRedirects(const Deps& deps) : deps_(deps) {}

  // Marks the command and its request if they may be redirected.
  void prepare(const Session& session, Command& command, Request& routed) const {
    if (is_script(command) || is_transaction(command.op) || is_once(command.op)) {
      mark_if_keyless(session, command, routed);
    }
  }
  // Returns the request that replaces a redirected one: a script, which cannot be redirected
  // again, or a command whose replica has left.
  Result<RequestPtr> follow(const Session& session, const Request& redirected) const;

 private:
  void mark_if_keyless(const Session& session, Command& command, Request& routed) const;

  Deps deps_;
};

}  // namespace kvorum::node
