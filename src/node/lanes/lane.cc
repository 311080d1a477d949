#include "node/lanes/lane.h"

#include <fmt/format.h>

#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "node/lanes/lane_request.h"

namespace kvorum::node {

Lane::Lane(LaneSet& set)
    : set_(set),
      session_(set.deps().sessions.open_lane(set.connection(), *this)),
      charge_(*session_.account, MemoryKind::kRequests, sizeof(Lane) + kEmptyDequeBytes) {}

Lane::~Lane() { set_.deps().sessions.close_lane(session_); }

void Lane::submit(LaneRequest& outer, Pending&& inner, const Command& command) {
  if (unreturned_++ == 0) {  // otherwise the lane knows more of its partition than the connection
    session_.seen_partition = connection().seen_partition;
    session_.seen_index = connection().seen_index;
    set_.on_busy();
  }
  open_.push_back(&outer);
  set_.deps().pipeline.enqueue(session_, std::move(inner), command);
}

void Lane::on_returned() {
  if (--unreturned_ == 0) {
    set_.on_idle();
  }
}

const Session& Lane::connection() const { return set_.connection(); }

ReplyWriter& Lane::reply() { return first().writer(); }

bool Lane::has_room() {
  if (first().is_direct() && !KVORUM_MUTANT(kLaneDeadlock)) {
    return note_denial(set_.deps().sessions.has_room(set_.connection()));
  }
  first().charge_recording();
  // A long reply that exists already is not copied into a recording.
  const bool is_long =
      !first().is_direct() && session_.queue.front().request->held_bytes() > LaneSet::kFullBytes;
  return note_denial(!set_.is_full() && !is_long);
}

bool Lane::has_memory(std::size_t reply_bytes) {
  return note_denial(first().is_direct()
                         ? set_.deps().sessions.has_memory(connection(), reply_bytes)
                         : session_.account->has_room(reply_bytes));
}

void Lane::on_finished(const Request& request) {
  auto& finished = first();
  open_.pop_front();
  finished.on_finished(request);
}

LaneRequest& Lane::first() const {
  CHECK(!open_.empty(), "a lane replies without a request");
  return *open_.front();
}

bool Lane::note_denial(bool granted) {
  if (!granted) {
    is_denied_ = true;
    set_.on_denial();
  }
  return granted;
}

LaneSet::LaneSet(const Lanes::Deps& deps, Session& connection)
    : deps_(deps),
      connection_(connection),
      fixed_(*connection.account, MemoryKind::kRequests, sizeof(LaneSet)),
      recorded_(*connection.account, MemoryKind::kOutput) {}

Lane& LaneSet::lane_of(PartitionId partition) {
  auto& lane = lanes_[partition];
  if (lane == nullptr) {
    lane = std::make_unique<Lane>(*this);
  }
  return *lane;
}

void LaneSet::close_idle() {
  for (auto entry = lanes_.begin(); entry != lanes_.end();) {
    entry = entry->second->is_idle() ? lanes_.erase(entry) : std::next(entry);
  }
}

bool LaneSet::is_full() const {
  const auto bytes = recorded_.bytes();
  return bytes >= kFullBytes || (bytes > 0 && connection_.account->is_under_pressure());
}

void LaneSet::on_recorded(std::size_t old_bytes, std::size_t new_bytes) {
  recorded_.set(recorded_.bytes() - old_bytes + new_bytes);
  if (has_denials_ && new_bytes < old_bytes && !is_full()) {
    has_denials_ = false;
    for (const auto& [partition, lane] : lanes_) {
      if (lane->take_denial()) {
        deps_.runtime.wake(lane->session().id);
      }
    }
  }
}

void LaneSet::enforce_limit() {
  if (recorded_.bytes() > kMaxBytes && !is_cut_ && connection_.account->is_under_pressure()) {
    is_cut_ = true;
    deps_.runtime.log(LogLevel::kWarn,
                      fmt::format("client {} is disconnected: {} bytes of its replies wait for "
                                  "another partition, and maxmemory-clients is reached",
                                  connection_.address, recorded_.bytes()));
    deps_.sessions.memory().count_eviction();
    deps_.sessions.connections().cut(connection_.id);
  }
}

}  // namespace kvorum::node
