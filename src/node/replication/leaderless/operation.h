// A read or write of keys in a leaderless keyspace.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "dynamo/core.h"
#include "dynamo/records/version.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/clock.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/followed_keys.h"
#include "node/replication/leaderless/key_blocks.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/leaderless/session_tokens.h"

namespace kvorum::node {

// The levels of a command whose keys have different policies.
struct KeyLevels {
  std::vector<Terms> levels;
  std::vector<std::uint16_t> of_key;  // an index into `levels`
};

// Whether the level stands for a count, a majority or all of the replicas.
Share share_in(const Terms& terms);

class LeaderlessOperation final : public DataRequest {
 public:
  static constexpr Kind kKind = Kind::kLeaderless;
  // Per connection. This node cannot know the size of their values, and holds them until they
  // reply.
  static constexpr std::size_t kMaxRemoteReads = 128;
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    ClusterClock& clock;
    const Keyspaces& keyspaces;
    Leaderless& leaderless;
    const SessionTokens& tokens;
    ScriptCache& scripts;
    const Fencing& fencing;
  };

  // `seen` is the context that KV.CONTEXT gave.
  LeaderlessOperation(const Deps& deps, const Terms& terms, bool write,
                      std::optional<dynamo::Context>&& seen,
                      std::unique_ptr<KeyLevels> mixed = nullptr)
      : DataRequest(kKind, write ? Access::kWrite : Access::kRead, terms),
        deps_(deps),
        seen_(std::move(seen)),
        mixed_(std::move(mixed)) {}

  bool reply_at_once(Session& session, const Command& command) override;
  // Only requests that share a key keep their order. A replica handles its own requests in order,
  // so a read sees the writes ahead of it, and a write only has to wait for open reads. A request
  // that another node coordinates, or that waits for a timestamp, could be overtaken. Writes that
  // read first keep their order only among themselves. A request in a session keeps its order with
  // all keys, and its token is known only when all ahead are done, or are stamped by this node.
  bool may_follow(Session& session, const Request& ahead) override;
  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override {
    return large_read_ != nullptr ? is_large_read_done(session)
                                  : is_local() || deps_.leaderless.requests().done(id_);
  }
  // Once the core has the request, it applies its own timeout.
  std::optional<Error> cancel(Session& session) override;
  void reply(Session& session) override;
  // The coordinator forgets a request that completes later.
  void on_disconnect(Session&) override {
    if (!is_local() && !waits_for_memory() && deps_.leaderless.requests().done(id_)) {
      deps_.leaderless.requests().forget(id_);
    }
  }
  std::optional<Error> on_keyspace_dropped(Session&, bool started) override;

  // For each key of its command, before it is queued.
  void add_key(ByteView key) { keys_.push_back(checksum(key)); }
  std::uint64_t id() const { return id_; }
  bool has_context() const { return seen_.has_value(); }
  // Before it starts. It fills in the keys' versions when it replies.
  void follow(FollowedKeys& keys) { followed_ = &keys; }

 private:
  // A read of large values waits until it is first in its queue, and client memory has room.
  struct LargeRead {
    std::size_t bytes = 0;
    Charge charge = {};
    bool waits = true;
  };

  bool waits_for_memory() const { return large_read_ != nullptr && large_read_->waits; }
  // What this node knows of the size of the values; 0 if they are all small.
  std::size_t value_bytes(const Keyspace& keyspace, const Command& command) const;
  bool is_large_read_done(Session& session);
  Result<void> begin(Session& session, const Command& command);
  void begin_in_core(const Session& session, const Keyspace& keyspace, const Command& command,
                     const Counts& counts, Now now);
  void begin_own_session_write(const Session& session, const Command& command, Now now);
  OpenKeys::Keys ordered_keys() const {
    return terms_.in_session ? OpenKeys::Keys(&OpenKeys::kAllKeys, 1)
                             : OpenKeys::Keys(keys_.data(), keys_.size());
  }
  // A write in a session that gets its timestamp here, and reads nothing for the session.
  bool is_own_session_write() const;
  bool writes() const { return access == Access::kWrite; }
  // Whether it has started, and needs no replica.
  bool is_local() const { return blocks_ != nullptr && blocks_->blocks().empty(); }
  Counts counts(const Session& session) const { return counts(session, terms_); }
  Counts counts(const Session& session, const Terms& terms) const;
  void reply_local(Session& session);
  const CoreRequests::Progress& progress();  // once it is done
  // A policy may have changed while the write waited in its queue. The transition would not cover
  // it at the earlier W.
  void raise_to_current_policies(const Session& session, const Command& command);
  // Succeeds if the read needs neither another replica nor the disk.
  bool read_at_once(Session& session, const Command& command);
  bool query_at_once(Session& session, const Command& command);  // ... with conflict=merge
  // The hash that the reply's context carries; 0 if the command has several keys.
  std::uint64_t context_key(KeyspaceId keyspace) const;
  // `keyspace` is null if it was dropped.
  void fill_receipt(Session& session, const Keyspace* keyspace,
                    std::span<const dynamo::Result> results);
  // Without a stamp. Empty if the partition's epoch may have changed since the request arrived.
  LwwPosition position_in(const Session& session, PartitionId partition, const Terms& terms,
                          bool is_write) const;
  void locate_followed_keys(const Command& command);
  void note_versions(const Session& session, std::span<const dynamo::Result> results);
  void note_version(const Session& session, const dynamo::Row& row, const Dot& written,
                    FollowedKey& key) const;

  const Deps& deps_;
  std::uint64_t id_ = 0;                                            // in CoreRequests
  std::uint64_t table_version_ = deps_.leaderless.table().version;  // when its level was chosen
  std::uint32_t handshakes_ = deps_.leaderless.handshakes();        // when it arrived
  bool syncs_ = false;                                              // when it started
  bool may_be_followed_ = false;  // the same, by another is_own_session_write()
  OpenKeys::Use use_;             // the same
  boost::container::small_vector<std::uint64_t, 1> keys_;
  std::optional<dynamo::Context> seen_;
  std::optional<WrittenVersion> version_;  // of a SET in a group, which needs no saved command
  std::unique_ptr<KeyLevels> mixed_;
  std::unique_ptr<KeyBlocks> blocks_;
  std::unique_ptr<LargeRead> large_read_;
  FollowedKeys* followed_ = nullptr;  // belongs to the request's probe
};

}  // namespace kvorum::node
