// Writes of a node that holds no replica: only replicas make dots.
#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "dynamo/requests/writes.h"

namespace kvorum::dynamo {
namespace {

constexpr std::uint8_t kDeleted = 1;
constexpr std::uint8_t kTtl = 2;
constexpr std::uint8_t kDeadline = 4;
constexpr std::uint8_t kSeen = 8;
constexpr std::uint8_t kSloppy = 16;
constexpr std::uint8_t kAfter = 32;
constexpr std::uint8_t kSince = 64;
constexpr std::uint8_t kTag = 128;

constexpr std::uint8_t kExisted = 1;
constexpr std::uint8_t kStandIns = 2;
constexpr std::uint8_t kAsked = 4;
constexpr std::uint8_t kReply = 8;

Bytes encode_write(Incarnation receiver, const WriteRequest& request) {
  Bytes out;
  put_fixed(out, receiver.value());
  put_varint(out, request.partition.value());
  put_bytes(out, request.key);
  put_bytes(out, request.value);
  put_fixed(out, static_cast<std::uint8_t>(
                     (request.deleted ? kDeleted : 0) | (request.ttl_ms ? kTtl : 0) |
                     (request.deadline ? kDeadline : 0) | (request.seen ? kSeen : 0) |
                     (request.sloppy ? kSloppy : 0) | (request.after.packed != 0 ? kAfter : 0) |
                     (request.since ? kSince : 0) | (request.tag != 0 ? kTag : 0)));
  put_fixed(out, request.w);
  if (request.ttl_ms) {
    put_fixed(out, *request.ttl_ms);
  }
  if (request.deadline) {
    put_fixed(out, request.deadline->value());
  }
  if (request.seen) {
    encode(*request.seen, out);
  }
  if (request.after.packed != 0) {
    put_fixed(out, request.after.packed);
  }
  if (request.since) {
    encode(*request.since, out);
  }
  if (request.tag != 0) {
    put_fixed(out, request.tag);
  }
  if (request.r != 0) {  // only with conflict=merge
    put_fixed(out, request.r);
  }
  return out;
}

bool decode_write(ByteView bytes, Incarnation& receiver, WriteRequest& request) {
  Reader reader(bytes);
  receiver = Incarnation(reader.fixed<std::uint64_t>());
  request.partition = PartitionId(static_cast<PartitionId::rep>(reader.varint()));
  request.key = reader.bytes();
  request.value = reader.bytes();
  const auto flags = reader.fixed<std::uint8_t>();
  request.w = reader.fixed<std::uint8_t>();
  request.deleted = (flags & kDeleted) != 0;
  request.sloppy = (flags & kSloppy) != 0;
  if ((flags & kTtl) != 0) {
    request.ttl_ms = reader.fixed<std::int64_t>();
  }
  if ((flags & kDeadline) != 0) {
    request.deadline = WallMs(reader.fixed<std::int64_t>());
  }
  if ((flags & kSeen) != 0 && !decode(reader, request.seen.emplace())) {
    return false;
  }
  if ((flags & kAfter) != 0) {
    request.after.packed = reader.fixed<std::uint64_t>();
  }
  if ((flags & kSince) != 0 && !decode(reader, request.since.emplace())) {
    return false;
  }
  request.tag = (flags & kTag) != 0 ? reader.fixed<std::uint32_t>() : 0;
  request.r = reader.rest().empty() ? 0 : reader.fixed<std::uint8_t>();
  return reader.done();
}

}  // namespace

Bytes encode_result(Incarnation receiver, const Result& result) {
  Bytes out;
  put_fixed(out, receiver.value());
  put_fixed(out, static_cast<std::uint8_t>(result.ended));
  put_fixed(out, static_cast<std::uint8_t>(result.code));
  put_bytes(out, result.why);
  put_varint(out, result.acks);
  put_fixed(out, static_cast<std::uint8_t>(
                     (result.existed ? kExisted : 0) | (result.stand_ins ? kStandIns : 0) |
                     (result.asked.empty() ? 0 : kAsked) | (result.reply.empty() ? 0 : kReply)));
  put_varint(out, result.dot.replica.node.value());
  put_fixed(out, result.dot.replica.incarnation.value());
  put_varint(out, result.dot.counter);
  put_varint(out, result.coordinator.value());
  encode(result.row, out);
  if (!result.asked.empty()) {
    put_varint(out, result.asked.size());
    for (const NodeId node : result.asked) {
      put_varint(out, node.value());
    }
  }
  if (!result.reply.empty()) {
    put_bytes(out, result.reply);
  }
  return out;
}

bool decode_result(ByteView bytes, Incarnation& receiver, Result& result) {
  Reader reader(bytes);
  receiver = Incarnation(reader.fixed<std::uint64_t>());
  const auto ended = reader.fixed<std::uint8_t>();
  result.ended = static_cast<Ended>(ended);
  const auto code = reader.fixed<std::uint8_t>();
  result.code = static_cast<ErrorCode>(code);
  result.why = reader.bytes();
  result.acks = reader.varint();
  const auto flags = reader.fixed<std::uint8_t>();
  result.existed = (flags & kExisted) != 0;
  result.stand_ins = (flags & kStandIns) != 0;
  result.dot.replica.node = NodeId(static_cast<NodeId::rep>(reader.varint()));
  result.dot.replica.incarnation = Incarnation(reader.fixed<std::uint64_t>());
  result.dot.counter = reader.varint();
  result.coordinator = NodeId(static_cast<NodeId::rep>(reader.varint()));
  if (ended > static_cast<std::uint8_t>(Ended::kUnknown) || !is_error_code(code) ||
      !decode(reader, result.row)) {
    return false;
  }
  const auto asked = (flags & kAsked) != 0 ? reader.varint() : 0;
  for (std::uint64_t i = 0; i < asked && reader.ok(); ++i) {
    result.asked.emplace_back(static_cast<NodeId::rep>(reader.varint()));
  }
  if ((flags & kReply) != 0) {
    result.reply = reader.bytes();
  }
  return reader.done();
}

void Writes::forward(const Partition& partition, std::unique_ptr<Write> write) {
  Nodes up = partition.coordinators_up();
  if (up.empty()) {
    return refuse(*write, {ErrorCode::kNoQuorum,
                           fmt::format("0 of {} replicas are up, w={}",
                                       partition.config.replicas.size(), write->request.w)});
  }
  const auto any_of_best = [&] {
    return self_.prng.below(self_.ranking.sort(partition.config.id, {up.data(), up.size()}));
  };
  const NodeId to =
      up[partition.merges() ? partition.home_of(write->request.key, up) : any_of_best()];
  Message message = partition.make(MessageType::kWrite, to);
  // In one space with the dots, so that it is never used again, whatever crashes.
  message.id = self_.clock.number_write();
  message.command = encode_write(*self_.peers.incarnation(to), write->request);
  message.share = write->request.share;
  message.wants_sync = write->synced;
  write->forwarded = true;
  self_.timers.set_for(message.id);
  writes_.emplace(message.id, std::move(write));
  self_.outbox.send(std::move(message));
}

// Whether a forwarded write of this number was not taken yet. The network may repeat it, and done
// again, later, it would undo what came between.
bool Writes::is_fresh(const ReplicaId& sender, std::uint64_t number) {
  if (forwarders_.size() >= kSenders && !forwarders_.contains(sender)) {
    return false;
  }
  Forwarder& from = forwarders_[sender];
  if (number > from.highest) {
    const auto skipped = std::min(number - from.highest, kForwarded);
    from.taken.insert(from.taken.begin(), skipped, false);
    from.highest = number;
    from.taken.resize(std::min<std::size_t>(from.taken.size(), kForwarded));
  }
  const auto age = from.highest - number;
  return age < from.taken.size() &&
         (!std::exchange(from.taken[age], true) || KVORUM_MUTANT(kForwardTwice));
}

void Writes::on_write(const Message& message) {
  Incarnation receiver;
  auto write = std::make_unique<Write>();
  if (!decode_write(message.command, receiver, write->request) ||
      write->request.partition != message.partition || receiver != self_.id.incarnation ||
      !is_fresh({message.from, message.incarnation}, message.id)) {
    return;  // its sender will say unknown, which is true
  }
  write->request.share = message.share;
  if (write->request.r > 1) {  // it may belong to a pipeline whose partition has just moved
    constexpr std::uint64_t kFromPeer = std::uint64_t{1} << 63;
    write->request.pipeline =
        kFromPeer | std::uint64_t{message.from.value()} << 32 | message.partition.value();
  }
  write->synced = message.wants_sync;
  write->asker = {message.from, message.incarnation};
  write->asker_id = message.id;
  write->deadline = self_.now.mono + self_.options.request_timeout;
  self_.stopping ? refuse(*write, stopping_error()) : begin(std::move(write));
}

void Writes::answer(const Write& write) {
  Message message;
  message.type = MessageType::kWriteDone;
  message.from = self_.id.node;
  message.to = write.asker.node;
  message.partition = write.request.partition;
  message.incarnation = self_.id.incarnation;
  message.id = write.asker_id;
  message.command = encode_result(write.asker.incarnation, write.result);
  self_.outbox.send(std::move(message));
}

void Writes::on_write_done(const Message& message) {
  const auto at = writes_.find(message.id);
  Incarnation receiver;
  Result result;
  if (at == writes_.end() || !at->second->forwarded ||
      !decode_result(message.command, receiver, result) || receiver != self_.id.incarnation) {
    return;  // an earlier incarnation's counter may have been at the same number
  }
  auto write = std::move(at->second);
  writes_.erase(at);
  if (result.ended == Ended::kRefused && result.why == stopping_error().detail) {
    self_.peers[message.from].is_stopping = true;
    write->forwarded = false;
    return begin(std::move(write));
  }
  result.ticket = write->request.ticket;
  result.synced = write->synced;
  if (write->asker.node == NodeId()) {
    self_.results.push_back(std::move(result));
  } else {  // its sender took this node for a coordinator
    write->result = std::move(result);
    answer(*write);
  }
}

void Writes::defer(const Message& message) {
  if (deferred_.empty() || deferred_bytes_ + message.command.size() <= kParkedBytes) {
    deferred_bytes_ += message.command.size();
    deferred_.emplace_back(self_.now.mono + self_.options.request_timeout, message);
  }
}

std::vector<Message> Writes::take_deferred(PartitionId partition) {
  std::vector<Message> messages;
  for (auto& [deadline, message] : std::exchange(deferred_, {})) {
    if (deadline > self_.now.mono && message.partition != partition) {
      deferred_.emplace_back(deadline, std::move(message));
      continue;
    }
    deferred_bytes_ -= message.command.size();
    if (deadline > self_.now.mono) {
      messages.push_back(std::move(message));
    }
  }
  return messages;
}

}  // namespace kvorum::dynamo
