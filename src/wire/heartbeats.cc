#include "wire/heartbeats.h"

#include <algorithm>

#include "base/check.h"
#include "base/codec.h"
#include "wire/peer_frame.h"

namespace kvorum::wire {
namespace {

bool is_plain_heartbeat(const raft::Message& message) {
  return (message.type == raft::MessageType::kHeartbeat ||
          message.type == raft::MessageType::kHeartbeatReply) &&
         !message.reject && !message.force && !message.by_lease && !message.wants_commits &&
         !message.log_index && !message.log_term && !message.hint_index && !message.hint_term &&
         message.tag == 0 && !message.disk && message.entries.empty() && message.chunk == 0 &&
         !message.last_chunk && message.data.empty() && message.snapshot == raft::SnapshotMeta{};
}

}  // namespace

bool HeartbeatBatch::add(PartitionId partition, const raft::Message& message) {
  const bool belongs = empty() || (message.from == from_ && message.to == to_ &&
                                   message.wall == wall_ && beats_.size() < kMaxMessages);
  if (!belongs || !is_plain_heartbeat(message)) {
    return false;
  }
  from_ = message.from;
  to_ = message.to;
  wall_ = message.wall;
  beats_.push_back({partition, message.type == raft::MessageType::kHeartbeatReply, message.term,
                    message.commit, message.round, message.log_time, message.sent_at});
  return true;
}

void HeartbeatBatch::clear() {
  beats_.clear();
  taken_ = 0;
}

void HeartbeatBatch::encode(Bytes& out) const {
  body_.clear();
  const bool has_send_times =
      std::ranges::any_of(beats_, [](const Beat& beat) { return beat.sent_at != Instant(); });
  for (const auto& beat : beats_) {
    put_varint(body_, std::uint64_t{beat.partition.value()} << 1 | (beat.is_reply ? 1 : 0));
    put_varint(body_, beat.term.value());
    put_varint(body_, beat.commit.value());
    put_varint(body_, beat.round);
    put_fixed(body_, beat.log_time.value());
    if (has_send_times) {
      put_fixed(body_, beat.sent_at.time_since_epoch().count());
    }
  }
  pb::Head head;
  head.set_kind(pb::KIND_HEARTBEATS);
  head.set_from(from_.value());
  head.set_to(to_.value());
  head.set_wall_ms(wall_.value());
  head.set_has_send_times(has_send_times);
  const auto start = out.size();
  CHECK(begin_frame(head, body_.size(), out));
  out.append(body_);
  seal(start, out);
}

Result<void> HeartbeatBatch::decode(NodeId from, NodeId to, WallMs wall, bool has_send_times,
                                    ByteView body) {
  clear();
  from_ = from;
  to_ = to;
  wall_ = wall;
  Reader reader(body);
  do {
    const auto name = reader.varint();
    const Beat beat{PartitionId(static_cast<std::uint32_t>(name >> 1)),
                    (name & 1) != 0,
                    Term(reader.varint()),
                    Index(reader.varint()),
                    reader.varint(),
                    WallMs(reader.fixed<std::int64_t>()),
                    Instant(Duration(has_send_times ? reader.fixed<std::int64_t>() : 0))};
    if (!reader.ok() || beat.partition.value() != name >> 1 || beats_.size() == kMaxMessages) {
      clear();
      return fail(ErrorCode::kProtocol, "malformed heartbeats");
    }
    beats_.push_back(beat);
  } while (!reader.rest().empty());
  return {};
}

PartitionId HeartbeatBatch::take(raft::Message& message) {
  CHECK(!empty());
  const auto& beat = beats_[taken_++];
  message.type = beat.is_reply ? raft::MessageType::kHeartbeatReply : raft::MessageType::kHeartbeat;
  message.from = from_;
  message.to = to_;
  message.wall = wall_;
  message.term = beat.term;
  message.commit = beat.commit;
  message.round = beat.round;
  message.log_time = beat.log_time;
  message.sent_at = beat.sent_at;
  return beat.partition;
}

}  // namespace kvorum::wire
