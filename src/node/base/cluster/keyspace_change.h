// KV.KEYSPACE CREATE, DROP and IMPORT, and FLUSHDB of a leaderless keyspace.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/version.h"

namespace kvorum::node {

inline constexpr FeatureVersion kImportMarksSince(22);

class KeyspaceChange final : public MetadataChange {
 public:
  enum class Action : std::uint8_t { kCreate, kDrop, kFlush, kFlushAll, kMark };

  // kDrop uses only the name of `keyspace`, and kMark also `importing`.
  KeyspaceChange(const Deps& deps, Action action, Keyspace keyspace, const Terms& terms = {})
      : MetadataChange(deps, kKeyspacesRowKey, terms),
        action_(action),
        keyspace_(std::move(keyspace)) {}

  // For kCreate: the numbers that it may use only on request.
  using IsReserved = std::function<bool(KeyspaceId)>;
  void skip_numbers(IsReserved is_reserved) { is_reserved_ = std::move(is_reserved); }

  Result<void> start(Session& session, const Command&) override;
  bool ready(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  void reply(Session& session) override;

 private:
  Result<KeyspaceTable> next_table() const;
  Result<void> assign_nodes(Keyspace& keyspace, const MemberList& list) const;
  // The nodes that must apply the flushes in `next`: each would otherwise accept later writes, and
  // then delete them. A fenced one accepts none.
  std::vector<NodeId> flushed_replicas(const KeyspaceTable& next) const;
  bool waits_for_disk() const;

  Action action_;
  Keyspace keyspace_;
  IsReserved is_reserved_ = [](KeyspaceId) { return false; };
  std::vector<NodeId> replicas_;  // flushed_replicas() of the proposed table
  bool is_late_ = false;
};

// Before the member list is stored: keeps a leaderless keyspace from growing with the cluster.
void keep_replica_count(Keyspace& keyspace, const std::vector<NodeId>& founders);

// Whether FLUSHALL in `chosen` empties `other`.
bool flushes_all(const Keyspace& chosen, const Keyspace& other);

}  // namespace kvorum::node
