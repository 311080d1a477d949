// What the replicas of a partition exchange for the digest check and for repair
// (docs/internals/wire.md). Each message travels as a Query that gets no Answer, and may be lost,
// repeated or reordered.
#pragma once

#include <cstdint>
#include <optional>

#include "model/cluster/peer_command.h"

namespace kvorum::node {

struct IntegrityMessage {
  static constexpr PeerOp kOp = PeerOp::kIntegrity;
  enum class Type : std::uint8_t {
    kRequestCheck = 0,  // to the leader
    kReport = 1,        // index, digest, chosen
    kRequestChunk = 2,  // transfer, chunk
    kChunk = 3,         // transfer, chunk, last, data, and the checkpoint's index and digest
  };

  Type type = Type::kRequestCheck;
  NodeId peer = {};  // the receiver of an outgoing message, the sender of an incoming one
  Index index = {};
  std::uint64_t digest = 0;
  bool chosen = false;  // the operator chose the sender's replica
  std::uint64_t transfer = 0;
  std::uint64_t chunk = 0;
  bool last = false;
  Bytes data = {};

  static void each_field(auto& self, auto& field) {
    const auto header = [&] {
      field(self.type, self.index);
      field.fixed(self.digest);
      field(self.chosen, self.transfer, self.chunk, self.last);
    };
    field.command_header();
    field.arguments(header, self.data);
    field.require(self.type <= Type::kChunk);
  }
};

Query to_query(const IntegrityMessage& message, NodeId self, PartitionId partition);
// Empty if the query is of another kind, or malformed. Otherwise it names exactly one partition.
std::optional<IntegrityMessage> integrity_message(const Query& query);

}  // namespace kvorum::node
