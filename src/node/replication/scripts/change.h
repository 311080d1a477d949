// SCRIPT LOAD and FLUSH, and FUNCTION LOAD, RESTORE, DELETE and FLUSH.
// The request checks its text, changes the catalog, and fences all ordered partitions
// (kv/commands/script_catalog.h). Pipelined loads of scripts share the entry and the fences.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "kv/base/kept_reply.h"
#include "model/cluster/meta.h"
#include "node/base/cluster/metadata_change.h"
#include "node/replication/ordered/integrity/quarantine.h"
#include "node/replication/ordered/script_directory.h"
#include "node/replication/scripts/checker.h"

namespace kvorum::node {

class ScriptChange final : public MetadataChange {
 public:
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    const MetadataChange::Deps& cluster;
    Partitions& partitions;
    const Quarantine& quarantine;
    const ScriptDirectory& directory;
    ScriptChecker& checker;
    GroupDirectory& groups;
  };

  // Of the loads that one connection has in progress. Longer scripts are loaded one at a time.
  static constexpr std::size_t kMaxPipelinedLoads = 128;
  static constexpr std::size_t kMaxPipelinedScriptBytes = std::size_t{64} << 10;

  // With `may_repeat`, a change that has been made already succeeds.
  ScriptChange(const Deps& deps, const Terms& terms, const Command& command, bool may_repeat)
      : MetadataChange(deps.cluster, kScriptCatalogName, terms),
        scripts_(deps),
        may_repeat_(may_repeat),
        is_pipelined_(command.op == Op::kLoadScript && !terms.merges &&
                      command.args[0].size() <= kMaxPipelinedScriptBytes) {}

  bool may_follow(Session& session, const Request& ahead) override;
  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override;
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  ReplyWriter& result() override { return recorder_; }
  void on_applied(Session& session) override;
  bool awaits_entry() const override { return phase_ == Phase::kProposed; }

 private:
  enum class Phase : std::uint8_t { kChecking, kProposed, kApplied, kFencing, kAnnouncing, kDone };

  Result<void> start_read_rounds(const Session& session);
  bool is_checked();
  // Proposes the connection's started changes in order, once the last of them is checked.
  static void propose_checked(const Session& session);
  Result<void> check_entry_size(std::size_t bytes) const;
  void propose_addition(const Session& session, Command command);
  Result<void> propose_change(const Session& session);
  Result<void> propose_library(const Session& session);
  Result<void> submit_payload(const Session& session, ByteView payload);
  Result<void> propose_restore(const Session& session);
  // The job's library, under the name that it is stored with.
  script::Library library_of(const ScriptChecker::Job& job) const;
  void propose_removal(const Session& session);
  // The libraries that version 5 stored and that are still in use.
  std::set<Bytes> old_libraries() const;
  void accept_repetition();
  void propose_fences();
  bool is_own(PartitionId id) const;
  bool may_stop_waiting() const;
  // Whether it loads a script that this node has cached already (node/replication/scripts/cache.h).
  bool is_cached_load() const { return terms_.merges && op_ == Op::kLoadScript; }
  std::optional<Instant> awaited_progress() const;
  bool is_fenced(PartitionId id) const;

  const Deps& scripts_;
  bool may_repeat_;
  bool is_pipelined_;
  Phase phase_ = Phase::kChecking;
  Op op_ = Op::kNoop;
  bool replaces_ = false;
  std::optional<Bytes> deleted_;  // the argument of FUNCTION DELETE
  std::optional<RestorePolicy> restores_;
  std::vector<std::shared_ptr<const ScriptChecker::Job>> jobs_;
  std::map<PartitionId, std::uint64_t> read_rounds_;
  Index index_;  // of group 0, at or after the change
  Command fence_;
  std::vector<PartitionId> unfenced_;
  Bytes reply_;
  kv::ReplyRecorder recorder_{reply_};
};

}  // namespace kvorum::node
