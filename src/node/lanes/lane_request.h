// Stands in a connection's queue for a request that runs in a lane. It records the reply until it
// is the connection's oldest request. From then on the lane writes directly to the client.
#pragma once

#include <cstddef>
#include <optional>

#include "kv/kept_reply.h"
#include "node/lanes/lane.h"
#include "node/session/request.h"

namespace kvorum::node {

class LaneRequest final : public Request {
 public:
  LaneRequest(LaneSet& set, PartitionId target, Pending&& inner);

  bool may_follow(Session& connection, const Request&) override;
  Result<void> start(Session& connection, const Command& command) override;
  bool ready(Session& connection) override;
  void reply(Session& connection) override;
  std::optional<Error> cancel(Session& connection) override;
  bool is_streaming() const override;
  bool uses(PartitionId id) const override { return id == target_ && !is_finished_; }

  // For the lane, while this is its first request.
  bool is_direct() const { return is_direct_; }
  ReplyWriter& writer();
  void charge_recording();
  // May destroy this request.
  void on_finished(const Request& inner);

 private:
  ReplyWriter& client() const;
  // Writes a part of a long or incomplete recording. Returns whether all of it is written.
  bool replay_part();
  // Runs the lane from one of the connection's steps, which must not lose its request meanwhile.
  template <class Step>
  void in_lane(Step step);

  LaneSet& set_;
  PartitionId target_;
  Pending inner_;         // until it starts
  Lane* lane_ = nullptr;  // from then on
  bool is_direct_ = false;
  bool is_in_step_ = false;
  bool is_finished_ = false;
  bool has_replayed_ = false;  // a part
  Bytes recorded_;
  kv::ReplyRecorder recorder_{recorded_};
  Bytes replaying_;  // recorded earlier than `recorded_`
  kv::PartialReplay unsent_;
  std::size_t charged_bytes_ = 0;
  Receipt receipt_;
  Index seen_index_;  // in `target_`; 0 if the lane's position is in another partition
};

}  // namespace kvorum::node
