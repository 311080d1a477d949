// What a Query carries if it is not a client's command.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "model/cluster/peer_codec.h"
#include "model/cluster/query.h"

namespace kvorum {

// The first byte of Query::command. It is either an Op or one of these, so they share no number.
// Each needs its released bytes in node/tests/membership/peer_formats_test.cc, and a seed for
// query_fuzz.
enum class PeerOp : std::uint8_t {
  kTell = 79,            // node/base/cluster/peer_request.h
  kLead = 80,            // LeadMessage
  kHear = 81,            // node/base/cluster/metadata_change.h
  kIntegrity = 89,       // node/replication/ordered/integrity/integrity_message.h
  kLongReply = 90,       // node/replication/ordered/long_replies.h
  kRelay = 95,           // node/features/pubsub/relay_format.h
  kWaitUpdate = 102,     // node/features/blocking/messages.h
  kWaitNotice = 103,     // node/features/blocking/messages.h
  kNodeHeartbeat = 107,  // node/reporting/sentinel/monitor.h
  kBackup = 108,         // node/features/backup/messages.h
  kMembers = 109,        // node/control/members/messages.h
  kKeysRead = 110,       // node/features/eviction/access_tracker.h
  kStaleness = 111,      // node/reporting/staleness/probe.h
  kReplicated = 112,     // node/dispatch/replica_waits.h
  kTransition = 116,     // node/control/transitions/message.h
  kObservations = 117,   // node/features/advisor/observations.h
  kProgress = 120,       // ProgressNotice
  kPlacement = 121,      // node/replication/ordered/placement_report.h
  kLanes = 122,          // node/features/forwarding/lane_links.h
  kReportWanted = 123,   // ReportRequest
  kRunningScript = 124,  // node/replication/scripts/running.h
  kMonitor = 125,        // node/dispatch/command_monitor.h
  kKeyPressure = 126,    // node/base/resources/key_pressure.h
  kColdness = 127,       // node/features/eviction/coldness.h
  kWritePermit = 130,    // node/features/admission/write_permits.h
  kWorkers = 133,        // node/features/admission/worker_list.h
  kSplit = 134,          // node/control/split/report.h
  kLog = 136,            // node/features/history/log_server.h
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
