#include "node/lanes/lane_request.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/mutant.h"
#include "model/meta.h"
#include "node/commands/arguments.h"

namespace kvorum::node {
namespace {

// To the connection's queue, all lanes are one partition that no other request uses.
constexpr PartitionId kAnyLane{std::numeric_limits<PartitionId::rep>::max()};
constexpr std::size_t kReplayBytes = LaneSet::kFullBytes;  // per event-loop iteration

}  // namespace

LaneRequest::LaneRequest(LaneSet& set, PartitionId target, Pending&& inner)
    : Request(Kind::kLane, inner.request->access),
      set_(set),
      target_(target),
      inner_(std::move(inner)) {
  partition = kAnyLane;
  level_class = inner_.request->level_class;
  saved_command.swap(inner_.request->saved_command);  // a long one is never encoded twice
}

template <class Step>
void LaneRequest::in_lane(Step step) {
  is_in_step_ = true;
  step();
  is_in_step_ = false;
}

bool LaneRequest::may_follow(Session& connection, const Request&) {
  return connection.started_in == kAnyLane && !set_.is_full();
}

Result<void> LaneRequest::start(Session& connection, const Command& command) {
  lane_ = &set_.lane_of(target_);
  is_direct_ = connection.started == 1;
  auto inner = std::move(inner_);
  auto& saved = inner.request->saved_command;
  saved.swap(saved_command);
  in_lane([&] {
    saved.empty() ? lane_->submit(*this, std::move(inner), command)
                  : lane_->submit(*this, std::move(inner), decoded(saved));
  });
  return {};
}

bool LaneRequest::ready(Session&) {
  const bool is_short = is_finished_ && replaying_.empty() && recorded_.size() <= kReplayBytes;
  if (is_short || !replay_part()) {
    return is_short;
  }
  is_direct_ = true;
  if (!is_finished_ && lane_->take_denial()) {
    in_lane([this] { set_.deps().pipeline.advance(lane_->session()); });
  }
  return is_finished_;
}

bool LaneRequest::replay_part() {
  if (replaying_.empty() && recorded_.empty()) {
    return true;
  }
  auto& connection = set_.connection();
  if (!set_.deps().sessions.has_room(connection)) {
    return false;
  }
  if (replaying_.empty()) {
    replaying_.swap(recorded_);
    unsent_ = kv::PartialReplay(replaying_);
  }
  has_replayed_ = true;
  unsent_.write_part(kReplayBytes, client());
  if (unsent_.remaining_bytes() == 0) {
    Bytes().swap(replaying_);
    charge_recording();
  }
  const bool is_done = replaying_.empty() && recorded_.empty();
  if (!is_done) {
    set_.deps().runtime.yield(connection.id);
  }
  return is_done;
}

void LaneRequest::reply(Session& connection) {
  if (!recorded_.empty()) {
    kv::replay_own(recorded_, client());
  }
  set_.on_recorded(std::exchange(charged_bytes_, 0), 0);
  connection.receipt = receipt_;
  const bool takes_position = receipt_.path != Path::kNone &&
                              (access == Access::kWrite || receipt_.met.kind != LevelKind::kPrefix);
  if (set_.has_overlap()) {
    connection.see_several_partitions();
  } else if (connection.seen_partition == target_) {
    connection.seen_index = std::max(connection.seen_index, seen_index_);
  } else if (takes_position) {
    connection.seen_partition = target_;
    connection.seen_index = seen_index_;
  }
  for (const auto& [source, progress] : lane_->session().writes.sources()) {
    connection.writes.add(source, progress);
  }
  lane_->on_returned();
}

// The connection's oldest request is also the first of its lane, which writes the error.
std::optional<Error> LaneRequest::cancel(Session& connection) {
  if (!ready(connection) && !is_finished_) {
    auto& lane = lane_->session();
    lane.stalled = connection.stalled;
    in_lane([&] { set_.deps().pipeline.cancel_first(lane); });
    connection.stalled = is_finished_ ? connection.stalled : lane.stalled;
  }
  return std::nullopt;
}

bool LaneRequest::is_streaming() const {
  return has_replayed_ ||
         (is_direct_ && (is_finished_ || Pipeline::is_streaming(lane_->session())));
}

ReplyWriter& LaneRequest::client() const {
  return set_.unless_cut(set_.deps().sessions.reply(set_.connection()));
}

ReplyWriter& LaneRequest::writer() {
  if (is_direct_ || KVORUM_MUTANT(kSwappedReplies)) {
    return client();
  }
  if (access == Access::kWrite) {
    set_.enforce_limit();
  }
  return set_.unless_cut(recorder_);
}

void LaneRequest::charge_recording() {
  const auto bytes = string_bytes(recorded_.capacity()) + string_bytes(replaying_.capacity());
  set_.on_recorded(std::exchange(charged_bytes_, bytes), bytes);
}

void LaneRequest::on_finished(const Request& inner) {
  const auto& lane = lane_->session();
  is_finished_ = true;
  hit = inner.hit;
  receipt_ = lane.receipt;
  seen_index_ = lane.seen_partition == target_ ? lane.seen_index : Index();
  charge_recording();
  // A request that is not direct is reached by the connection, which has not asked it yet or is
  // waiting for the client.
  if (is_direct_ && !is_in_step_) {
    auto& connection = set_.connection();
    const auto& deps = set_.deps();
    deps.runtime.wake(connection.id);
    deps.pipeline.reply_first(connection);  // now, so that statistics attribute an error to it
  }
}

}  // namespace kvorum::node
