// The host's end of a lane: a session whose requests come from another node's client.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/features/forwarding/hosted_wait.h"
#include "node/features/forwarding/lane_links.h"
#include "node/features/forwarding/messages.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class HostedLanes;

class HostedLane final : public LaneStream, public HostedOutlet {
 public:
  explicit HostedLane(HostedLanes& all);

  Session& session() const { return session_; }
  // Starts the calls that have arrived, as far as the limits allow.
  void admit_calls();
  void tick();
  // At the lane's end: undoes its last pop, unless the client may have received the elements.
  void put_back_undelivered();

  // HostedOutlet
  const Session& connection() const override { return session_; }
  ReplyWriter& reply() override { return recorder_; }
  bool has_room() override;
  bool has_memory(std::size_t reply_bytes) override;
  void on_finished(const Request& request) override;
  void on_returned(Bytes command) override;
  ByteView user() const override { return user_; }
  void on_script_denials(ByteView denials) override { appendix_ += denials; }
  void on_popped(std::vector<Bytes> put_back) override;
  WaitOrigin* wait_origin() override { return wait_.is_active() ? &wait_ : nullptr; }
  void cut() override;

 private:
  void produce(Bytes& frame, std::size_t room) override;
  void consume(ByteView bytes) override;
  void on_broken(bool is_abandoned) override;

  // These two return false if the record has to wait.
  bool make_room(std::size_t record_bytes);
  bool admit(const CallHead& head, ByteView context, ByteView encoded);
  // If not, it hands the call back or cuts the lane.
  bool accepts(const CallHead& head, Command& command);
  bool adopt_context(ByteView context);
  void check_wait();
  // Hands this call and all later ones back to the origin, once the earlier ones are answered.
  void return_calls(Bytes replacement);
  // With `body_` and `appendix_`.
  void send(ReplyHead head);
  void charge_buffers();

  HostedLanes& all_;
  Session& session_;
  HostedWait wait_;
  PartitionId partition_;
  Bytes user_;
  Bytes input_;
  // The first `batch_bytes_` of the input had arrived by that time. Later input does not change it,
  // so one confirmation of the size at maxmemory serves all these calls.
  std::size_t batch_bytes_ = 0;
  Instant batch_arrived_;
  std::size_t open_calls_ = 0;
  std::optional<Instant> held_since_;  // by maxmemory, or by full outboxes
  std::vector<Bytes> put_back_;        // for the last call
  Charge put_back_charge_;
  std::optional<Bytes> returned_;
  bool is_refusing_ = false;  // it returns the calls because of a full disk
  bool is_cut_ = false;
  bool is_abandoned_ = false;
  bool lacks_memory_ = false;
  Bytes body_;
  kv::ReplyRecorder recorder_{body_};
  Bytes appendix_;
  std::deque<Bytes> output_;
  std::size_t output_offset_ = 0;  // in the first buffer
  std::size_t unsent_bytes_ = 0;
  Instant active_at_;
  Charge input_charge_;
  Charge output_charge_;
};

// What dispatch/ does for a call on its host.
class CallAdmission {
 public:
  virtual ~CallAdmission() = default;
  // Returns the call's request, or null if a limit makes it wait.
  virtual Result<RequestPtr> admit(Session& lane, Command& command, const Terms& terms,
                                   bool touches, Instant arrived) = 0;
  // The error for a call that has waited for the request timeout.
  virtual Error held_too_long(const Session& lane, const Command& command) const = 0;
  // Whether the call should go to another host, if there is one.
  virtual bool declines(const Session& lane, const Command& command) = 0;
  // Changes a KV.ONCE write that may run only if its origin still waits for it. Returns whether it
  // did.
  virtual bool needs_confirmation(Command& once, PartitionId partition) = 0;
};

class HostedLanes {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    const ClusterModule& cluster;
    const Partitions& partitions;
    const GroupDirectory& groups;
  };

  explicit HostedLanes(const Deps& deps) : deps_(deps) {}
  HostedLanes(const HostedLanes&) = delete;  // its lanes refer to it

  void set_admission(CallAdmission& admission) { admission_ = &admission; }
  LaneStream& accept();
  bool empty() const { return lanes_.empty() && putting_back_.empty(); }
  void begin_shutdown() { is_stopping_ = true; }
  bool is_stopping() const { return is_stopping_; }
  // Every 100 ms.
  void tick();
  // Closes the lanes that were cut, and resumes the paused ones.
  void drain();

 private:
  friend class HostedLane;

  void close_cut();

  Deps deps_;
  CallAdmission* admission_ = nullptr;
  std::map<ConnId, std::unique_ptr<HostedLane>> lanes_;
  std::set<ConnId> paused_;
  std::set<ConnId> cut_;
  std::set<PartitionId> putting_back_;  // a clean stop waits for their outboxes

  bool is_stopping_ = false;
};

}  // namespace kvorum::node
