// KV.KEYSPACE ALTER, and KV.POLICY SET and DEL.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "commands/arguments.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/session/session.h"

namespace kvorum::node {

// It replies once the keyspace has no open transition, and all running nodes know that.
class PolicyChange final : public MetadataChange {
 public:
  enum class Action : std::uint8_t { kAlter, kSet, kDelete };

  // `args` starts with the keyspace's name.
  PolicyChange(const Deps& deps, const Keyspaces& keyspaces, const VersionGate& version,
               const UserStore& users, Action action, Args args)
      : MetadataChange(deps, kKeyspacesRowKey, {}),
        keyspaces_(keyspaces),
        version_(version),
        users_(users),
        action_(action),
        arguments_(pack(args)) {}

  Result<void> start(Session& session, const Command&) override;
  void on_applied(Session& session) override;
  bool ready(Session& session) override;
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override;

 private:
  // These change the keyspace, and return whether that needs a transition.
  Result<bool> alter(Keyspace& keyspace, Args options) const;
  Result<bool> set_prefix(Keyspace& keyspace, ByteView prefix, ByteView level_name) const;
  bool delete_prefix(Keyspace& keyspace, ByteView prefix);
  // Adds to the transition the counts that each prefix whose policy has changed had `before`.
  void keep_earlier_counts(const Keyspace& before, Keyspace& keyspace) const;
  // Whether a key with this prefix may get a guarantee in `after` that it lacks in `before`.
  bool may_strengthen(const Keyspace& before, const Keyspace& after, ByteView prefix) const;
  // What such a key gets: for reads and for writes, without a user's level and with each user's.
  std::vector<Result<Level>> levels_under(const Keyspace& keyspace, ByteView prefix) const;
  // What a read at `level` gets, or without one a read at the keyspace's default.
  Result<Level> provided(const Keyspace& keyspace, const std::optional<Level>& level) const;
  bool is_in_transition() const;
  Error unconfirmed() const;

  const Keyspaces& keyspaces_;
  const VersionGate& version_;
  const UserStore& users_;
  Action action_;
  Bytes arguments_;  // packed
  KeyspaceId keyspace_;
  bool deleted_ = false;
  bool waits_ = false;  // for the end of a transition
  bool timed_out_ = false;
};

}  // namespace kvorum::node
