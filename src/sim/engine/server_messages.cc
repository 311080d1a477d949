// Encodes a turn's messages to other nodes, and passes them to the network.
#include <utility>

#include "base/check.h"
#include "sim/engine/server.h"
#include "wire/peer.h"

namespace kvorum::sim {

void Server::on_frame(NodeId to, wire::Route route) {
  if (host_.is_slow(id_, to)) {
    host_.send(id_, to, std::exchange(outgoing_[to], {}), route);
  }
}

void Server::send_raft_messages() {
  const auto end_batch = [this](NodeId to, wire::HeartbeatBatch& batch) {
    if (!batch.empty()) {
      batch.encode(outgoing_[to]);
      batch.clear();
      on_frame(to, wire::kUrgentRoute);
    }
  };
  for (const auto& [partition, message] : out_.messages) {
    auto& batch = heartbeats_[message.to];
    if (options_.split == 0 && batch.add(partition, message)) {
      continue;
    }
    end_batch(message.to, batch);
    auto& frames = outgoing_[message.to];
    CHECK(wire::encode_message(partition, message, frames), "a message beyond the frame limit");
    on_frame(message.to, wire::route_of(partition, message));
    if (options_.split != 0 && !frames.empty()) {
      host_.send(id_, message.to, std::exchange(frames, {}), {});
    }
  }
  for (auto& [to, batch] : heartbeats_) {
    end_batch(to, batch);
  }
}

void Server::send_messages() {
  // Queries go first: a long reply has to arrive before the log entry that it belongs to.
  for (const auto& query : out_.queries) {
    CHECK(wire::encode_query(query, outgoing_[query.to]), "a question beyond the frame limit");
    on_frame(query.to, wire::route_of(query));
  }
  send_raft_messages();
  for (const auto& forward : out_.forwards) {
    auto& frames = outgoing_[forward.to];
    CHECK(wire::encode_forward(forward, frames), "a run beyond the frame limit");
    on_frame(forward.to, wire::route_of(forward));
  }
  for (const auto& message : out_.leaderless) {
    CHECK(wire::encode_dynamo(message, outgoing_[message.to]), "a message beyond the frame limit");
    on_frame(message.to, wire::route_of(message));
  }
  for (const auto& answer : out_.answers) {
    CHECK(wire::encode_answer(answer, outgoing_[answer.to]), "an answer beyond the frame limit");
    on_frame(answer.to, wire::route_of(answer));
  }
  for (auto& [to, frames] : outgoing_) {
    if (!frames.empty()) {
      host_.send(id_, to, std::exchange(frames, {}), {});
    }
  }
}

}  // namespace kvorum::sim
