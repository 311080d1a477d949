// A read that combines the data of several nodes: KV.DUMP and KV.DIGEST in leaderless keyspaces,
// listings there that need only one replica (listing.h has the others), and KV.SEARCH in all.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/reply.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/peer_health.h"
#include "node/base/cluster/queries.h"
#include "node/base/options.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/range_read.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/base/session/walk.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/session_tokens.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/query/local_reader.h"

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
    RangeReader& ranges;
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
  bool is_streaming() const override { return walk_ != nullptr && walk_->has_begun_reply(); }
  void on_disconnect(Session& session) override { deps_.queries.take(session.id); }
  std::optional<Error> on_keyspace_dropped(Session& session, bool started) override;
  AfterSplit on_split(Session& session, bool started) override {
    on_keyspace_dropped(session, started);
    return AfterSplit::kNeedsRoute;
  }

 private:
  // One replica that is up per partition, as few nodes as the ring's order gives.
  Result<void> ask_partitions(ConnId conn, const Keyspace& keyspace, const Command& command);
  // Whether the data of this node's partitions can be returned.
  Result<void> check_own(const Keyspace& keyspace) const;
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
  bool has_asked_ = false;      // other nodes, for their partitions
};

// Writes the next piece of a finished walk's reply, in this iteration of the event loop. Returns
// false if the session is woken for another one.
bool stream_walk(const ScatterRead::Deps& deps, Session& session, Walk& walk, bool with_receipt);

}  // namespace kvorum::node
