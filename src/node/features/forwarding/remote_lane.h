// The origin's end of a lane whose commands are sent to a host.
#pragma once

#include <functional>
#include <optional>

#include "node/base/session/sessions.h"
#include "node/features/forwarding/host_selector.h"
#include "node/features/forwarding/lane.h"
#include "node/features/forwarding/lane_links.h"
#include "node/features/forwarding/remote_wait.h"

namespace kvorum::node {

class RemoteLane final : public Lane, private LaneStream {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const ClusterModule& cluster;
    LaneLinks& links;
    HostSelector& hosts;
  };

  RemoteLane(const Deps& deps, Session& connection, PartitionId partition)
      : Lane(connection, partition, sizeof(RemoteLane)), deps_(deps) {}
  ~RemoteLane() override { close(awaits_elements_); }

  void submit(LaneCall& call);
  // A host that has the call decides on its timeout.
  void cancel(LaneCall& call) override;
  void finish(const LaneCall& call) override;
  // Ends the wait of the only call with this recorded reply. It must not have LaneCall::may_pop.
  void unblock(Bytes reply);
  // Ends all open calls, because a split has replaced the partition.
  void on_split();
  // Looks for a better host.
  void tick() override;

 private:
  void resume() override;
  void produce(Bytes& frame, std::size_t room) override;
  void consume(ByteView bytes) override;
  void on_broken(bool) override;

  bool is_at_host() const { return sent_ > 0 || !unsent_command_.empty(); }
  void connect();
  void put_head(LaneCall& call);
  // Takes the bytes that belong to the next reply. Returns false if they are malformed.
  bool receive(ByteView& bytes);
  bool on_notice(LaneCall& call);
  void on_answered(LaneCall& call);
  // Answers the sent calls that must not be sent again, with failure(whether it is a write).
  void fail_sent_calls(const std::function<Error(bool)>& failure);
  // Answers the oldest open call in its host's place.
  void answer(Bytes reply);
  // Sends all open calls again, in a new stream.
  void restart();

  const Deps& deps_;
  NodeId host_;
  PartitionId seen_partition_;
  Index seen_index_;
  Index lower_bound_;  // in this partition
  Duration blocked_before_{};
  std::size_t sent_ = 0;  // of `open_`, completely
  Bytes unsent_head_;     // of the record that is being sent
  ByteView unsent_command_;
  bool needs_context_ = true;
  bool has_other_hosts_ = false;
  HostNeed need_ = HostNeed::kNothing;  // of the call for which the host was chosen
  bool is_draining_ = false;            // it sends no further call, because there is a better host
  bool awaits_elements_ = false;        // its last call blocks, is sent, and is not finished

  std::optional<RemoteWait> wait_;  // for a blocking call, which is the only open one
  std::size_t received_bytes_ = 0;  // of the next reply, with its head
};

}  // namespace kvorum::node
