#include "node/features/forwarding/lane.h"

#include "base/check.h"

namespace kvorum::node {

bool LaneCall::has_valid_reply() const {
  Reader reader(body());
  kv::take_recorded_value(reader);
  return reader.done();
}

ReplyHead take_result(Session& lane, PartitionId partition, const Request& request) {
  auto& receipt = lane.receipt;
  const auto taken = std::exchange(lane.jobs.taken, {});
  ReplyHead head{
      .seen_index = lane.seen_partition == partition ? lane.seen_index.value() : 0,
      .index = receipt.index.value(),
      .version = receipt.version.packed,
      .term = receipt.term.value(),
      .client = receipt.client,
      .seq = receipt.seq,
      .age_ms = static_cast<std::int32_t>(receipt.age_ms),
      .tag = receipt.tag,
      .path = std::exchange(receipt.path, Path::kNone),  // a refusal leaves no receipt
      .replicas = receipt.replicas,
      .durable = static_cast<std::uint8_t>(receipt.durable),
      .taken = static_cast<std::uint8_t>((taken.has_removed ? ReplyHead::kHasRemoved : 0U) |
                                         (taken.has_popped ? ReplyHead::kHasPopped : 0U))};
  if (receipt.seq != 0) {
    head.has_position = 1;
    head.tag = receipt.position;
  }
  if (const auto& sources = lane.writes.sources(); !sources.empty()) {
    head.written_index = sources.begin()->second.position;
    head.written_acks = static_cast<std::uint8_t>(sources.begin()->second.acks);
  }
  if (request.hit) {
    head.hit = *request.hit ? ReplyHead::Hit::kYes : ReplyHead::Hit::kNo;
  }
  return head;
}

Lane::Lane(Session& connection, PartitionId partition, std::size_t object_bytes)
    : connection_(connection),
      partition_(partition),
      fixed_(*connection.account, MemoryKind::kRequests, object_bytes + kEmptyDequeBytes) {}

void Lane::await(LaneCall& call) {
  CHECK(&call == &first(), "a lane's calls are not in the order of their connection");
  call.is_oldest = true;
  resume();
}

void Lane::finish(const LaneCall& call) {
  CHECK(call.is_done && unfinished_ > open_.size(), "a call is finished before its reply");
  --unfinished_;
  replies().subtract(call.received.size());
}

bool Lane::enqueue(LaneCall& call) {
  call.lane = this;
  open_.push_back(&call);
  return unfinished_++ == 0;
}

LaneCall& Lane::first() const {
  CHECK(!open_.empty(), "a lane has a reply without a call");
  return *open_.front();
}

void Lane::complete(const ReplyHead& result, Bytes reply) {
  auto& call = first();
  open_.pop_front();
  replies().add(reply.size());
  call.result = result;
  call.result.body_bytes = reply.size();
  call.received = std::move(reply);
  call.is_done = true;
}

void Lane::return_first() {
  discard_received(first());
  complete({.type = ReplyHead::Type::kReturned}, record_error(interrupted_by_split(false)));
}

void Lane::discard_received(LaneCall& call) {
  replies().subtract(std::exchange(call.received, {}).size());
  call.result = {};
}

}  // namespace kvorum::node
