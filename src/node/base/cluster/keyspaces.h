// The keyspace catalog as clients see it: SELECT and KV.KEYSPACE.
#pragma once

#include <utility>
#include <variant>
#include <vector>

#include "commands/arguments.h"
#include "model/keyspaces/keyspace.h"
#include "model/reply.h"
#include "node/base/cluster/leader_zones.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/cluster/quorum_health.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/session/handlers.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"

namespace kvorum::node {

inline bool is_closed_by_import(const Session& session, const Keyspace& keyspace) {
  return keyspace.importing && !session.client.import_source;
}
Error closed_by_import(const Keyspace& keyspace);

class Keyspaces {
 public:
  Keyspaces(Membership& membership, const Metadata& metadata, const QuorumHealth& health,
            const VersionGate& version, const MetadataChange::Deps& changes)
      : membership_(membership),
        metadata_(metadata),
        health_(health),
        version_(version),
        changes_(changes) {}
  void bind(Handlers& handlers);
  // After the table has changed.
  void on_metadata() const;
  // The check may refuse a new keyspace.
  using CreateCheck = std::function<Result<void>(const Keyspace&)>;
  void on_create(CreateCheck check) { check_create_ = std::move(check); }
  // A new keyspace gets such a number only on request.
  void reserve_numbers(std::function<bool(KeyspaceId)> is_reserved) {
    is_reserved_ = std::move(is_reserved);
  }
  void on_alter(Handlers::Factory factory) { alter_ = std::move(factory); }
  // For ALTER with replicas=.
  void on_place(Handlers::Factory factory) { place_ = std::move(factory); }
  // For SPLIT, and what DESCRIBE shows of a keyspace with a plan.
  using Fields = std::vector<std::pair<ByteView, std::variant<std::uint64_t, Bytes>>>;
  using SplitLookup = std::function<Fields(const Keyspace&)>;
  void on_split(Handlers::Factory factory, SplitLookup lookup) {
    split_ = std::move(factory);
    describe_split_ = std::move(lookup);
  }
  Fields describe_split(const Keyspace& keyspace) const { return describe_split_(keyspace); }
  // The names and values, without the head of their map.
  static void reply_fields(const Fields& fields, ReplyWriter& reply);
  void set_leader_lookup(LeaderLookup lookup) { leader_of_ = std::move(lookup); }
  struct Usage {
    std::uint64_t bytes = 0;  // that maxmemory counts
    std::uint64_t evicted_keys = 0;
    std::uint64_t least_maxmemory = 0;  // that its change feeds need
  };
  using UsageLookup = std::function<Usage(const Keyspace&)>;
  void set_usage_lookup(UsageLookup lookup) { usage_of_ = std::move(lookup); }
  Usage usage_of(const Keyspace& keyspace) const { return usage_of_(keyspace); }

  // Null if the session's keyspace was dropped, or the cluster has not formed.
  const Keyspace* of(const Session& session) const {
    return metadata_.keyspaces().find(session.keyspace);
  }
  const KeyspaceTable& table() const { return metadata_.keyspaces(); }
  bool is_dropped(PartitionId id) const { return metadata_.is_dropped(id); }
  // The error for a session without a keyspace.
  Error missing() const;
  // Ends the wait of the session's blocking request if an import has closed its keyspace.
  void unblock_if_closed(const Session& session, Request& request) const;
  // Whether this name or number is that of the session's keyspace.
  bool is_selected(const Session& session, ByteView keyspace) const;
  RequestPtr make_flush(const Keyspace& keyspace, bool all_databases, const Terms& terms) const;

 private:
  void select(Session& session, Args args, ReplyWriter& reply);
  // Null if the subcommand changes nothing.
  Result<RequestPtr> make_change(Args args) const;
  // KV.KEYSPACE IMPORT <name> BEGIN|END
  Result<RequestPtr> make_import_mark(ByteView name, ByteView step) const;
  // KV.KEYSPACE LIST | DESCRIBE <name>
  void describe(Args args, ReplyWriter& reply) const;

  Membership& membership_;
  const Metadata& metadata_;
  const QuorumHealth& health_;
  const VersionGate& version_;
  const MetadataChange::Deps& changes_;
  Handlers::Factory alter_;
  Handlers::Factory place_;
  Handlers::Factory split_;
  SplitLookup describe_split_ = [](const Keyspace&) { return Fields(); };
  LeaderLookup leader_of_ = [](PartitionId) { return NodeId(); };
  UsageLookup usage_of_ = [](const Keyspace&) { return Usage(); };
  std::function<bool(KeyspaceId)> is_reserved_ = [](KeyspaceId) { return false; };
  CreateCheck check_create_ = [](const Keyspace&) { return Result<void>(); };
};

}  // namespace kvorum::node
