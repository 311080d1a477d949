// The lanes of one connection, and the limit on the replies that they record.
#pragma once

#include <boost/container/flat_map.hpp>
#include <cstddef>
#include <deque>
#include <memory>

#include "node/lanes/lanes.h"
#include "node/session/lane_outlet.h"

namespace kvorum::node {

class LaneRequest;

class Lane final : public LaneOutlet {
 public:
  explicit Lane(LaneSet& set);
  Lane(const Lane&) = delete;
  ~Lane() override;

  Session& session() const { return session_; }
  // Whether the client has all of its replies.
  bool is_idle() const { return unreturned_ == 0; }
  // `inner` is the request that `outer` stands for.
  void submit(LaneRequest& outer, Pending&& inner, const Command& command);
  void on_returned();
  // Whether it has been denied room or memory since the last call.
  bool take_denial() { return std::exchange(is_denied_, false); }

  // LaneOutlet
  const Session& connection() const override;
  ReplyWriter& reply() override;
  bool has_room() override;
  bool has_memory(std::size_t reply_bytes) override;
  void on_finished(const Request& request) override;

 private:
  LaneRequest& first() const;
  bool note_denial(bool granted);

  LaneSet& set_;
  Session& session_;
  std::deque<LaneRequest*> open_;  // in the order of the session's queue
  std::size_t unreturned_ = 0;
  bool is_denied_ = false;
  Charge charge_;
};

class LaneSet {
 public:
  // With so many bytes of recorded replies, only the oldest request continues.
  static constexpr std::size_t kFullBytes = std::size_t{256} << 10;
  // An applied write cannot wait for room. If client memory is short, more than this disconnects.
  static constexpr std::size_t kMaxBytes = std::size_t{32} << 20;

  LaneSet(const Lanes::Deps& deps, Session& connection);

  const Lanes::Deps& deps() const { return deps_; }
  Session& connection() const { return connection_; }
  // Opens it if necessary.
  Lane& lane_of(PartitionId partition);
  void close_idle();

  // A lane has got its only open request, or has returned it.
  void on_busy() { has_overlap_ = busy_lanes_++ > 0; }
  void on_idle() { --busy_lanes_; }
  // Whether several lanes have been busy together since all were idle.
  bool has_overlap() const { return has_overlap_; }

  bool is_full() const;
  // A request's recorded reply has changed its size.
  void on_recorded(std::size_t old_bytes, std::size_t new_bytes);
  void on_denial() { has_denials_ = true; }
  // Disconnects the client if the recorded replies exceed kMaxBytes.
  void enforce_limit();
  // Returns `writer`, unless the client has been disconnected for that reason.
  ReplyWriter& unless_cut(ReplyWriter& writer) { return is_cut_ ? no_reply_ : writer; }

 private:
  const Lanes::Deps& deps_;
  Session& connection_;
  Charge fixed_;
  Charge recorded_;
  boost::container::flat_map<PartitionId, std::unique_ptr<Lane>> lanes_;
  std::size_t busy_lanes_ = 0;
  bool has_overlap_ = false;
  bool has_denials_ = false;
  bool is_cut_ = false;
  NoReply no_reply_;
};

}  // namespace kvorum::node
