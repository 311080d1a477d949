#include "dynamo/merge/queries.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "dynamo/requests/reads.h"

namespace kvorum::dynamo {
namespace {

Bytes encode_query(const ReadRequest& request) {
  Bytes out;
  put_bytes(out, request.key);
  put_bytes(out, request.command);
  put_fixed(out, request.r);
  put_fixed(out, request.after.packed);
  if (request.since) {
    encode(*request.since, out);
  }
  return out;
}

bool decode_query(ByteView bytes, ReadRequest& request) {
  Reader reader(bytes);
  request.key = reader.bytes();
  request.command = reader.bytes();
  request.r = reader.fixed<std::uint8_t>();
  request.after.packed = reader.fixed<std::uint64_t>();
  return (reader.rest().empty() || decode(reader, request.since.emplace())) && reader.done();
}

}  // namespace

bool Queries::send(const Partition& partition, std::uint64_t id, Query& query) {
  const Nodes up = partition.coordinators_up();
  if (up.empty()) {
    return false;
  }
  const auto home = partition.home_of(query.request.key, up);  // which gets its writes
  const NodeId to = up[(home + query.turn++) % up.size()];
  if (std::ranges::count(query.queued_at, to) > 0) {
    return true;
  }
  query.asked.push_back(to);
  Message message = partition.make(MessageType::kQuery, to);
  message.id = id;
  message.command = encode_query(query.request);
  message.share = query.request.share;
  self_.outbox.send(std::move(message));
  return true;
}

void Queries::forward(const Partition& partition, const ReadRequest& request, Instant deadline) {
  if (request.asker != NodeId()) {
    served_.erase({request.asker, request.ticket});
    return;  // its sender asks another replica
  }
  const std::uint64_t id = self_.timers.set(deadline);
  Query query{request, self_.now.mono, deadline};
  if (!send(partition, id, query)) {
    return reads_.refuse(
        request, {ErrorCode::kNoQuorum, fmt::format("0 of {} replicas are up, r={}",
                                                    partition.config.replicas.size(), request.r)});
  }
  self_.timers.hedge(id);
  open_.emplace(id, std::move(query));
}

void Queries::on_query(const Message& message) {
  ReadRequest request;
  if (!decode_query(message.command, request) ||
      partitions_.find(message.partition)->config.conflict != Conflict::kMerge ||
      !served_.try_emplace({message.from, message.id}, message.partition).second) {
    return;
  }
  request.ticket = message.id;
  request.partition = message.partition;
  request.share = message.share;
  request.asker = message.from;
  reads_.read(request);
}

void Queries::send_results() {
  if (served_.empty()) {
    return;
  }
  std::erase_if(self_.results, [this](const Result& result) {
    if (result.asker == NodeId()) {
      return false;
    }
    Message message;
    message.type = MessageType::kQueryDone;
    message.from = self_.id.node;
    message.to = result.asker;
    message.partition = served_.extract({result.asker, result.ticket}).mapped();
    message.incarnation = self_.id.incarnation;
    message.id = result.ticket;
    message.refilling = result.refilling;
    message.exposed = self_.expose(result.row.context);
    message.command = encode_result({}, result);
    self_.outbox.send(std::move(message));
    return true;
  });
}

void Queries::restart_timeouts(const Message& answer) {
  for (auto at = open_.upper_bound(answer.id);
       at != open_.end() && self_.timers.is_slow(at->second.sent); ++at) {
    Query& query = at->second;
    if (std::ranges::count(query.asked, answer.from) == 0) {
      continue;
    }
    query.deadline = self_.now.mono + self_.options.request_timeout;
    if (std::ranges::count(query.queued_at, answer.from) == 0) {
      query.queued_at.push_back(answer.from);
    }
  }
}

void Queries::on_query_done(const Message& message) {
  if (message.command.size() >= kLongAnswerBytes) {
    restart_timeouts(message);
  }
  const auto at = open_.find(message.id);
  Incarnation unused;
  Result result;
  if (at == open_.end() || !decode_result(message.command, unused, result)) {
    return;
  }
  result.ticket = at->second.request.ticket;
  result.refilling = message.refilling;
  if (message.exposed != 0) {
    result.exposed.push_back({{message.from, message.incarnation}, message.exposed});
  }
  self_.results.push_back(std::move(result));
  open_.erase(at);
}

bool Queries::ask_again(std::uint64_t id) {
  const auto at = open_.find(id);
  if (at == open_.end()) {
    return false;
  }
  const Partition* partition = partitions_.find(at->second.request.partition);
  if (partition != nullptr && partition->is_readable_here() &&
      self_.disk_state < DiskState::kFull) {
    reads_.read(open_.extract(at).mapped().request);
  } else if (partition != nullptr) {
    send(*partition, id, at->second);
  }
  return true;
}

bool Queries::expire(std::uint64_t id) {
  const auto at = open_.find(id);
  if (at == open_.end()) {
    return false;
  }
  if (!self_.timers.set_again(id, at->second.deadline)) {
    reads_.refuse(open_.extract(at).mapped().request, {ErrorCode::kTimeout, "no replica answered"});
    self_.results.back().ended = Ended::kTimeout;
  }
  return true;
}

}  // namespace kvorum::dynamo
