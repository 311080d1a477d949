// What a Query carries if it is not a client's command.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "model/peer_codec.h"
#include "model/query.h"

namespace kvorum {

// The first byte of Query::command. It is either an Op or one of these, so they share no number.
// Each needs its released bytes in node/tests/peer_formats_test.cc, and a seed for query_fuzz.
enum class PeerOp : std::uint8_t {
  kTell = 79,            // node/cluster/peer_request.h
  kLead = 80,            // LeadMessage
  kHear = 81,            // node/cluster/metadata_change.h
  kIntegrity = 89,       // node/ordered/integrity_message.h
  kLongReply = 90,       // node/ordered/long_replies.h
  kRelay = 95,           // node/pubsub/relay_format.h
  kWaitUpdate = 102,     // node/blocking/messages.h
  kWaitNotice = 103,     // node/blocking/messages.h
  kNodeHeartbeat = 107,  // node/failover/monitor.h
  kBackup = 108,         // node/backup/messages.h
  kMembers = 109,        // node/members/messages.h
  kKeysRead = 110,       // node/eviction/access_tracker.h
  kStaleness = 111,      // node/staleness/probe.h
  kReplicated = 112,     // node/dispatch/replica_waits.h
  kTransition = 116,     // node/transitions/message.h
  kObservations = 117,   // node/advisor/observations.h
  kProgress = 120,       // ProgressNotice
  kPlacement = 121,      // node/ordered/placement_report.h
  kLanes = 122,          // node/forwarding/lane_links.h
  kReportWanted = 123,   // ReportRequest
  kRunningScript = 124,  // node/scripts/running.h
  kMonitor = 125,        // node/dispatch/command_monitor.h
  kKeyPressure = 126,    // node/resources/key_pressure.h
  kColdness = 127,       // node/eviction/coldness.h
  kWritePermit = 130,    // node/admission/write_permits.h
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
// Asks the receiver to send its placement report now. If the query names partitions, it need do so
// only if one of their sizes has changed.
using ReportRequest = EmptyMessage<PeerOp::kReportWanted>;
// The sender, which leads the query's partition, is still working on a long command.
using ProgressNotice = EmptyMessage<PeerOp::kProgress>;

template <class Message>
Query make_query(NodeId from, NodeId to, const Message& message,
                 std::vector<PartitionId> partitions = {}) {
  return {from, to, 0, KeyspaceId(), std::move(partitions), encode_message(message)};
}

}  // namespace kvorum
