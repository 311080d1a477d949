// A lane for requests that are already routed to a replica on this node. They run in a session of
// the lane, on the connection's account.
#pragma once

#include "node/base/session/pipeline.h"
#include "node/features/forwarding/lane.h"

namespace kvorum::node {

class LocalLane final : public Lane, private LaneOutlet {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
  };

  LocalLane(const Deps& deps, Session& connection, PartitionId partition);
  ~LocalLane() override { deps_.sessions.close_lane(session_); }

  void submit(LaneCall& call, Pending&& routed, const Command& command);
  void cancel(LaneCall& call) override;

 private:
  void resume() override;
  const Session& connection() const override { return connection_; }
  ReplyWriter& reply() override;
  bool has_room() override;
  bool has_memory(std::size_t reply_bytes) override;
  void on_finished(const Request& request) override;
  void on_returned(Bytes command) override;

  // Whether the first request holds a reply that is too long to be copied into a recording.
  bool has_long_reply() const;
  bool note_denial(bool is_granted);
  void enforce_limit();

  const Deps& deps_;
  Session& session_;
  Bytes recorded_;  // for the first call
  kv::ReplyRecorder recorder_{recorded_};
  Charge recording_;
  bool is_denied_ = false;  // room or memory
};

}  // namespace kvorum::node
