// KV.KEYSPACE SPLIT name PLAN options | START [FORCE] | CANCEL. It replies once the table is
// stored.
#pragma once

#include <cstdint>
#include <vector>

#include "node/base/cluster/metadata_change.h"
#include "node/base/cluster/module.h"
#include "node/control/split/reports.h"

namespace kvorum::node {

class SplitChange final : public MetadataChange {
 public:
  enum class Action : std::uint8_t { kPlan, kStart, kForceStart, kCancel };
  struct Sources {
    const ClusterModule& cluster;
    const SplitCounts& counts;
    const SplitReports& reports;
  };
  // On one node. Clients will wait while it hands them over to the children.
  static constexpr std::uint64_t kMaxKeys = 5'000'000;

  static Result<RequestPtr> make(const Sources& sources, Args args);
  SplitChange(const Sources& sources, Action action, Args args)
      : MetadataChange(sources.cluster.changes, kKeyspacesRowKey, {}),
        sources_(sources),
        action_(action),
        keyspace_(args[2]),
        options_(args.begin() + 4, args.end()) {}

  Result<void> start(Session& session, const Command& /*command*/) override;
  void reply(Session& session) override;

 private:
  Result<void> change(KeyspaceTable& table, Keyspace& keyspace) const;
  // What FORCE cannot override.
  Result<void> check_possible(const KeyspaceTable& table, const Keyspace& keyspace) const;
  Result<void> check_advisable(const Keyspace& keyspace) const;

  Sources sources_;
  Action action_;
  Bytes keyspace_;
  std::vector<Bytes> options_;
};

}  // namespace kvorum::node
