// Checks commands against their user's permissions, and records denials and audited commands.
#pragma once

#include <string>
#include <vector>

#include "access/cluster_rules.h"
#include "access/rules.h"
#include "base/ascii.h"
#include "commands/arguments.h"
#include "commands/commands.h"
#include "commands/rights.h"
#include "kv/machine/machine.h"
#include "node/base/auth/denial_log.h"
#include "node/base/auth/quotas.h"
#include "node/base/auth/script_caller.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/quorum_health.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

// Whether this INFO asks only what its own user may do.
inline bool asks_for_permissions(Args info) {
  return info.size() == 2 && same_word(info[1], "permissions");
}

class Authorizer {
 public:
  struct Deps {
    Runtime& runtime;
    const Metadata& metadata;
    const QuorumHealth& health;
    UserStore& users;
    Quotas& quotas;
    DenialLog& denials;
    Sessions& sessions;
  };

  explicit Authorizer(const Deps& deps) : deps_(deps) {}

  // A user with all commands and all keys may still lack channels.
  static bool needs_check(const Session& session, const Parsed& parsed) {
    return !session.login.may_do_all ||
           (parsed.spec->has(cmd::kPubSub) &&
            !session.login.user->selectors.front().may_use_all_channels());
  }
  // Every command of a client passes here, whatever prefix it has.
  Result<void> authorize(Session& session, const Parsed& parsed, Args args);
  // The connection must have a user.
  Result<void> authorize(const Session& session, const access::ClusterCommand& command);
  // Checks a forwarded command again, after it has been blocked.
  Result<void> authorize_hosted(const Session& lane, const Parsed& parsed, Args args) const;
  Denial denial_for(const access::User& user, KeyspaceId keyspace, const Parsed& parsed,
                    Args args) const;
  Denial denial_for(const access::User& user, const access::ClusterCommand& command) const;
  // Whether any of the user's selectors may read the key in the selected database.
  bool may_read(const Session& session, ByteView key) const;
  Selection selection(KeyspaceId keyspace) const { return {deps_.metadata.keyspaces(), keyspace}; }
  // Logs commands that change what other clients rely on, without values, rules or passwords.
  void audit(const Session& session, Handler handler, Args args);

  // For kv::Options::translate. Collects the denials inside scripts.
  kv::MakeTranslate script_translator();
  // These two bracket a command of the session that may be a script.
  void clear_script_denials() { refused_.clear(); }
  [[gnu::always_inline]] void log_script_denials(const Session& caller) {
    if (!refused_.empty()) {
      log_refused(caller);
    }
  }
  // For a script that runs on another node, or in another iteration.
  Bytes take_script_denials();
  void log_script_denials(const Session& session, ByteView taken);

 private:
  Error refuse_anonymous(Session& session) const;
  // Logs the denial, and returns its error.
  Result<void> deny(const Session& session, const Denial& denial);
  void log_denial(const Session& session, Denial::Reason reason, ByteView context,
                  std::string object);
  void log_refused(const Session& caller);

  Deps deps_;
  std::vector<Refused> refused_;  // inside the last script
};

}  // namespace kvorum::node
