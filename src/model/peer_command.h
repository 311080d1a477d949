// What a Query carries if it is not a client's command.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "model/peer_codec.h"
#include "model/query.h"

namespace kvorum {

// The first byte of Query::command. It is either an Op or one of these, so they share no number.
enum class PeerOp : std::uint8_t {
  kTell = 79,  // args text; number = when it was sent, ms: a node's message to another's log
  kLead = 80,  // transfer the leadership of the query's partitions to its sender
  kHear = 81,  // number = a version of the keyspace table, or of the key that args names: answer
               // once you know it
  kIntegrity = 89,       // node/ordered/integrity_message.h
  kLongReply = 90,       // node/ordered/long_replies.h
  kWaitUpdate = 102,     // node/blocking/messages.h
  kWaitNotice = 103,     // node/blocking/messages.h
  kNodeHeartbeat = 107,  // node/failover/monitor.h
  kBackup = 108,         // node/backup/messages.h
  kMembers = 109,        // node/members/messages.h
  kKeysRead = 110,       // node/eviction/access_tracker.h
  kReplicated = 112,     // node/dispatch/replica_waits.h
  kObservations = 117,   // node/advisor/advise_command.h
  kProgress = 120,       // node/ordered/progress.h
  kReportWanted = 123,   // send your placement report now
  kRunningScript = 124,  // node/scripts/running.h
  kMonitor = 125,        // node/dispatch/command_feed.h
  kColdness = 127,       // node/eviction/coldness.h
  kWritePermit = 130,    // node/dispatch/write_permits.h
  // These have their own encodings.
  kRelay = 95,         // node/pubsub/relay_format.h
  kStaleness = 111,    // node/staleness/probe.h
  kTransition = 116,   // node/transitions/message.h
  kPlacement = 121,    // node/ordered/placement_report.h
  kLanes = 122,        // node/forwarding/lane_links.h
  kKeyPressure = 126,  // node/resources/key_pressure.h
};

// A message that is only its opcode.
template <PeerOp op>
struct EmptyMessage {
  static constexpr PeerOp kOp = op;

  static void each_field(auto& /*self*/, auto& field) {
    field.command_header();
    field.arguments();
  }
};

// Asks the receiver to transfer the leadership of the query's partitions to the sender.
using LeadMessage = EmptyMessage<PeerOp::kLead>;
// Asks the receiver to send its placement report now.
using ReportRequest = EmptyMessage<PeerOp::kReportWanted>;
// The sender, which leads the query's partition, is still working on a long command.
using ProgressNotice = EmptyMessage<PeerOp::kProgress>;

template <class Message>
Query make_query(NodeId from, NodeId to, const Message& message,
                 std::vector<PartitionId> partitions = {}) {
  return {from, to, 0, KeyspaceId(), std::move(partitions), encode_message(message)};
}

// Encoded like a Command without flags. It borrows its arguments.
struct PeerCommand {
  PeerOp op = {};
  std::int64_t number = 0;
  std::int64_t number2 = 0;
  boost::container::small_vector<ByteView, 4> args = {};

  Bytes encode() const;
  // Empty if the bytes are malformed, or have another opcode.
  static std::optional<PeerCommand> decode(PeerOp expected, ByteView bytes);
};

}  // namespace kvorum
