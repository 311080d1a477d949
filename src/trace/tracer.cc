#include "trace/tracer.h"

#include "base/checksum.h"
#include "wire/peer.h"

namespace kvorum::trace {

Tracer::Tracer(NodeId self, Keyspace keyspace, Sink& sink, std::size_t max_message_bytes)
    : self_(self),
      keyspace_(std::move(keyspace)),
      sink_(sink),
      max_message_bytes_(max_message_bytes),
      watch_(keyspace_) {}

void Tracer::on_start() {
  started_ = true;
  links_.clear();
  announced_.clear();
  events_.clear();
}

void Tracer::on_link(NodeId peer, bool up) {
  if (up) {
    links_.insert(peer);
  } else {
    links_.erase(peer);
  }
}

void Tracer::on_receive(PartitionId partition, const raft::Message& message) {
  if (records_messages_) {
    wire::encode_message(partition, message, frame_);
    add_message(Kind::kReceive, message.from, partition);
  }
}

void Tracer::on_receive(const Forward& forward) {
  if (records_messages_) {
    wire::encode_forward(forward, frame_);
    add_message(Kind::kReceive, forward.from, forward.partition);
  }
}

void Tracer::on_receive(const dynamo::Message& message) {
  if (records_messages_) {
    wire::encode_dynamo(message, frame_);
    add_message(Kind::kReceive, message.from, message.partition);
  }
}

void Tracer::on_drain(const node::Node& node, const node::Output& out) {
  const auto size = sink_.size();
  const auto received = events_.size();
  if (std::exchange(started_, false) || size < stored_) {
    records_messages_ = records_state_ = true;
    watch_ = StateWatch(keyspace_);
    add_mark(Kind::kReset);
  }
  if (size >= max_message_bytes_ && std::exchange(records_messages_, false)) {
    add_mark(Kind::kMessagesEnd);
  }
  if (size >= 2 * max_message_bytes_ && std::exchange(records_state_, false)) {
    add_mark(Kind::kStateEnd);
  }
  if (records_state_) {
    watch_.append_changes(node, events_);
  }
  if (records_messages_) {
    add_sends(out);
  }
  const auto now_ns = sink_.now_ns();
  Bytes bytes;
  for (std::size_t i = 0; i < events_.size(); ++i) {
    auto& event = events_[i];
    event.node = self_;
    event.at_ns = i < received ? event.at_ns : now_ns;
    event.topic = keyspace_.has(event.partition) ? event.topic : Topic::kBackground;
    encode(event, bytes);
  }
  events_.clear();
  stored_ = size + bytes.size();
  if (!bytes.empty()) {
    sink_.append(bytes);
  }
}

Event& Tracer::add_message(Kind kind, NodeId peer, PartitionId partition) {
  auto& event = events_.emplace_back();
  event.kind = kind;
  event.at_ns = sink_.now_ns();
  event.peer = peer;
  event.partition = partition;
  event.fingerprint = checksum(frame_);
  event.link_down = kind == Kind::kSend && !links_.contains(peer);
  frame_.clear();
  return event;
}

void Tracer::add_sends(const node::Output& out) {
  for (const auto& [partition, message] : out.messages) {
    wire::encode_message(partition, message, frame_);
    describe(message, announced_[{partition, message.to}],
             add_message(Kind::kSend, message.to, partition));
  }
  for (const auto& forward : out.forwards) {
    wire::encode_forward(forward, frame_);
    describe(forward, add_message(Kind::kSend, forward.to, forward.partition));
  }
  for (const auto& message : out.leaderless) {
    wire::encode_dynamo(message, frame_);
    const bool merges = keyspace_.conflict == Conflict::kMerge && keyspace_.has(message.partition);
    describe(message, merges, add_message(Kind::kSend, message.to, message.partition));
  }
}

void Tracer::add_mark(Kind kind) { events_.emplace_back().kind = kind; }

}  // namespace kvorum::trace
