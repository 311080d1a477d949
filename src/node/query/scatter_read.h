// A read that combines the data of several nodes: KEYS, DBSIZE, SCAN, KV.DUMP and KV.DIGEST in
// leaderless keyspaces, and KV.SEARCH in all.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "model/command.h"
#include "model/keyspace.h"
#include "model/reply.h"
#include "node/cluster/keyspaces.h"
#include "node/cluster/membership.h"
#include "node/cluster/peer_health.h"
#include "node/cluster/queries.h"
#include "node/leaderless/fencing.h"
#include "node/leaderless/session_tokens.h"
#include "node/options.h"
#include "node/ordered/group_directory.h"
#include "node/query/local_reader.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "node/session/request.h"
#include "node/session/session.h"
#include "node/session/sessions.h"
#include "node/session/walk.h"

namespace kvorum::node {

class ScatterRead final : public DataRequest {
 public:
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    MemoryBudget& memory;
    Membership& membership;
    const PeerHealth& health;
    Queries& queries;
    const Keyspaces& keyspaces;
    const SessionTokens& tokens;
    LocalReader& reader;
    const Fencing& fencing;
    const GroupDirectory& groups;
  };

  // The partitions that KV.DUMP and KV.DIGEST cover.
  enum class Inspection : std::uint8_t { kAll, kOwnIfAny };

  ScatterRead(const Deps& deps, const Terms& terms, Inspection inspection = Inspection::kAll)
      : DataRequest(Kind::kOther, Access::kRead, terms), deps_(deps), inspection_(inspection) {}

  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override;
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  std::size_t held_bytes() const override {
    return walk_ == nullptr || walk_->bytes() == SIZE_MAX ? 0 : walk_->bytes();
  }
  void on_disconnect(Session& session) override { deps_.queries.take(session.id); }
  std::optional<Error> on_keyspace_dropped(Session& session, bool started) override;

 private:
  // One replica that is up per partition, as few nodes as the ring's order gives.
  Result<void> ask_partitions(ConnId conn, const Keyspace& keyspace, const Command& command);
  bool fetch_value(const Session& session);
  void reply_search(const Keyspace& keyspace, const std::vector<Queries::Asked>& asked,
                    const Command& command, ReplyWriter& reply);
  // Merges the local data with the peers' answers. Writes nothing if it returns an error.
  std::optional<Error> reply_merged(const Keyspace& keyspace,
                                    const std::vector<Queries::Asked>& asked,
                                    const Command& command, ReplyWriter& reply);

  const Deps& deps_;
  const Inspection inspection_;
  std::vector<PartitionId> local_;
  std::unique_ptr<Walk> walk_;  // over those
};

}  // namespace kvorum::node
