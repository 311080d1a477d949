// KV.KEYSPACE CREATE and DROP, and FLUSHDB of a leaderless keyspace.
#pragma once

#include <cstdint>
#include <utility>

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"

namespace kvorum::node {

class KeyspaceChange final : public MetadataChange {
 public:
  enum class Action : std::uint8_t { kCreate, kDrop, kFlush, kFlushAll };

  // kDrop uses only the name of `keyspace`.
  KeyspaceChange(const Deps& deps, Action action, Keyspace keyspace, const Terms& terms = {})
      : MetadataChange(deps, kKeyspacesRowKey, terms),
        action_(action),
        keyspace_(std::move(keyspace)) {}

  Result<void> start(Session& session, const Command&) override;
  void reply(Session& session) override;

 private:
  Result<KeyspaceTable> next_table() const;
  Result<void> assign_nodes(Keyspace& keyspace, const MemberList& list) const;

  Action action_;
  Keyspace keyspace_;
};

// Whether FLUSHALL in `chosen` empties `other`.
bool flushes_all(const Keyspace& chosen, const Keyspace& other);

}  // namespace kvorum::node
