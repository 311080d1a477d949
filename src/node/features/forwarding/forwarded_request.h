// A data command that runs in lanes: in one, or divided among several.
#pragma once

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <memory>
#include <optional>
#include <vector>

#include "node/base/auth/authorizer.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/session/sessions.h"
#include "node/features/eviction/access_tracker.h"
#include "node/features/forwarding/division.h"
#include "node/features/forwarding/local_lane.h"
#include "node/features/forwarding/remote_lane.h"
#include "node/replication/ordered/reads/watches.h"

namespace kvorum::node {

class ForwardedRequest final : public DataRequest {
 public:
  enum class Form : std::uint8_t {
    kSingle,    // in the partition of its terms
    kBlocking,  // the same
    kByKeys,
    kEverywhere,
    kLocal,  // from divert()
  };

  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const MemoryBudget& memory;
    const ClusterModule& cluster;
    Authorizer& authorizer;
    LaneTable<LocalLane>& local;
    LaneTable<RemoteLane>& remote;
  };

  ForwardedRequest(const Deps& deps, const Terms& terms, const Keyspace& keyspace, Op op,
                   Form form);
  ForwardedRequest(const Deps& deps, const Terms& terms, RequestPtr routed);

  // Has a routed read or write of one partition run in a local lane. Any other request stays as it
  // is, and waits for all requests ahead of it.
  static void divert(const Deps& deps, Session& connection, Pending& pending);
  // Whether a request with these terms may be diverted.
  static bool suits_local_lane(const Session& connection, const Terms& terms, bool is_read);
  // Whether the connection's last request uses remote lanes.
  static bool follows_remote_lane(const Session& connection);
  // Limits Form::kEverywhere to these partitions.
  void restrict_to(std::span<const PartitionId> only);
  bool is_divided_by_keys() const { return form_ == Form::kByKeys; }
  // For a write: whether it may still enter a log, without another confirmation if it blocks.
  bool has_open_write() const;
  // Whether it is an unfinished divided read that on_split() might not be able to repeat.
  // `is_followed`: a later request of its connection has started.
  bool is_unrepeatable_read(bool is_followed) const;
  // After the reply: that of the call to this partition, or null.
  const ReplyHead* result_in(PartitionId id) const {
    const auto call = std::ranges::find(calls_, id, &LaneCall::partition);
    return call != calls_.end() && call->is_done ? &call->result : nullptr;
  }

  bool may_follow(Session& session, const Request&) override {
    return is_pipelined() && session.started_in == pipeline_id(session) && calls_.empty() &&
           (form_ != Form::kLocal || !Lane::is_full(session));
  }
  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override;
  void reply(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  std::optional<Error> on_keyspace_dropped(Session& session, bool started) override;
  // Its lanes have ended their calls.
  AfterSplit on_split(Session& session, bool started) override;
  bool uses(PartitionId id) const override {
    return form_ == Form::kLocal && id == terms_.partition &&
           (calls_.empty() || !calls_.front().is_done);
  }
  bool is_streaming() const override {
    return unsent_.has_value() || (!calls_.empty() && calls_.front().is_direct);
  }
  std::size_t held_bytes() const override { return merged_.size(); }
  bool is_blocked() const override {
    return form_ == Form::kBlocking && !calls_.empty() && !calls_.front().is_done &&
           !calls_.front().may_pop && !is_unblocked_;
  }
  bool is_listening() const override {
    return is_blocked() && (calls_.front().writes || calls_.front().is_resolved);
  }
  // With kMoved, the connection is closed in place of the reply.
  bool unblock(const std::optional<Error>& error) override;

 private:
  bool is_pipelined() const {
    return form_ != Form::kBlocking && form_ != Form::kEverywhere &&
           (op_ != Op::kWatch || form_ == Form::kSingle) && !may_redirect;
  }
  // For Session::started_in, where it differs from every real partition.
  PartitionId pipeline_id(const Session& session) const;
  bool is_overdue(const Session& session) const;
  bool follows_other_partition(const Session& session) const;
  void submit_local(Session& session, Pending& pending, const Command& command);
  void submit_remote(Session& session, Pending& pending, const Command& command);
  void divide(const Session& session, const Command& command, Charge& charge);
  // Returns whether all calls are done.
  bool receive(Session& session);
  bool passes_gate(Session& session) const;
  // Decides on the reply, and passes the results of the calls to the session.
  void conclude(Session& session);
  void merge();
  void fail_with(Session& session, const Error& error);
  void follow_redirect(Session& session);
  void adopt_position(Session& session) const;
  void adopt_watches(Session& session);
  void fill_receipt(Receipt& receipt) const;

  const Deps& deps_;
  Op op_;
  Form form_;
  bool has_partition_scope_;  // other partitions do not wait for it
  bool lane_adds_receipt_ = false;
  bool runs_script_ = false;
  bool overlaps_ = false;  // with calls to other partitions
  bool is_unblocked_ = false;
  bool has_failed_ = false;
  boost::container::small_vector<LaneCall, 1> calls_;
  std::unique_ptr<Division> division_;
  RequestPtr routed_;  // until it starts
  Bytes merged_;
  ByteView reply_;  // recorded; empty until it is decided, or if it is direct
  std::optional<kv::PartialReplay> unsent_;
};

// The partitions of a command that concerns all keys.
std::vector<PartitionId> covered_partitions(const KeyspaceTable& table, const Keyspace& keyspace,
                                            const Command& command);

}  // namespace kvorum::node
