// Records sampled requests and key changes while an audit runs (docs/internals/audit.md).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/sessions.h"
#include "node/control/members/module.h"
#include "node/dispatch/dispatcher.h"
#include "node/replication/leaderless/followed_keys.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/audit/recording.h"

namespace kvorum::node {

class AuditRecorder final : public AdmissionObserver, public KeyObserver {
 public:
  struct Deps {
    const Runtime& runtime;
    Sessions& sessions;
    const Partitions& partitions;
    const ClusterModule& cluster;
    const MembersModule& members;
    Dispatcher& dispatcher;
  };

  explicit AuditRecorder(const Deps& deps) : deps_(deps) {}

  // Replaces the current recording. Requests that are in progress are left out.
  void start(AuditSample sample);
  void stop();
  // Null while no audit runs.
  AuditRecording* recording() const { return recording_.get(); }

  // AdmissionObserver
  void on_admitted(const Session& session, const Command& command, Request& request) override;

  // KeyObserver
  bool observes(PartitionId partition) const override;
  bool needs_only_changes() const override { return true; }
  void on_key_changed(PartitionId partition, ByteView key) override;
  void on_flush(PartitionId partition) override { add_change(partition, 0); }

 private:
  class Probe;

  void admit_any(const Session& session, const Command& command, Request& request);
  void count_seen(SampleClass which);
  // `keys` is empty if the command names none.
  void follow(const Session& session, const Command& command, Request& request,
              std::span<const ByteView> keys);
  std::optional<Unchecked> foresee(const Keyspace& keyspace, const Command& command,
                                   const Request& request) const;
  void finish(const Session& session, const Request& request, AuditRequest& record,
              FollowedKeys& followed);
  // Completes the record for one key, or returns why it cannot.
  std::optional<Unchecked> locate(const Session& session, const Request& request, FollowedKey& key,
                                  AuditRequest& record) const;
  void add_change(PartitionId partition, std::uint64_t hash);
  // Nothing during a recovery, which lowers the indexes before it changes the id.
  std::optional<std::uint64_t> epoch() const;

  Deps deps_;
  std::shared_ptr<AuditRecording> recording_;  // probes may outlive it, and the recorder
  std::uint64_t keyless_requests_ = 0;
  std::uint64_t last_session_ = 0;
};

}  // namespace kvorum::node
