// MONITOR: sends the commands that this node receives to the connections that asked for them.
// Scripts run at leaders and coordinators, so such a node asks the others for their calls.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "commands/arguments.h"
#include "model/cluster/peer_command.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/group_directory.h"

namespace kvorum::node {

// Asks the receiver for the calls of its scripts, for a few seconds.
using ScriptCallsRequest = EmptyMessage<PeerOp::kMonitor>;

// One of those calls, in the query's keyspace.
struct ScriptCallNotice {
  static constexpr PeerOp kOp = PeerOp::kMonitor;
  ByteView command_name;
  ByteView line;

  static void each_field(auto& self, auto& field) {
    field.command_header();
    field.arguments(self.command_name, self.line);
    field.require(self.line.find_first_of("\r\n") == ByteView::npos);
  }
};

class CommandMonitor {
 public:
  CommandMonitor(Runtime& runtime, Sessions& sessions, ClusterModule& cluster,
                 const GroupDirectory& groups)
      : runtime_(runtime), sessions_(sessions), cluster_(cluster), groups_(groups) {}

  // It ends when the connection closes or its flag is reset.
  void subscribe(Session& session);
  // No line may be sent in the middle of a long reply.
  static bool is_allowed_in_monitor(const CommandSpec& spec) {
    return (spec.has(cmd::kNodeLocal) && spec.handler != Handler::kMulti) ||
           spec.has(cmd::kNoAuth) || spec.handler == Handler::kMonitor;
  }
  // `args` begins with the name of a command that exists.
  void publish(const Session& sender, Args args) {
    if (!subscribers_.empty()) {
      publish_command(sender, args);
    }
  }
  bool wants_script_calls() const { return !subscribers_.empty() || !watchers_.empty(); }
  // For a script that this node runs.
  void publish_script_call(PartitionId partition, Args args);

  // Renews this node's request for script calls, and forgets those that others did not renew.
  void tick();
  // Returns false if the query is neither of the two messages above.
  bool on_query(const Query& query);

 private:
  void publish_command(const Session& sender, Args args);
  // Empty for a command that MONITOR omits.
  std::string format_line(KeyspaceId keyspace, ByteView address, Args args) const;
  // The subscribers that may see the command.
  std::vector<ConnId> receivers(KeyspaceId keyspace, const CommandSpec& spec);
  void forget_ended();
  void request_script_calls();

  Runtime& runtime_;
  Sessions& sessions_;
  ClusterModule& cluster_;
  const GroupDirectory& groups_;
  std::vector<ConnId> subscribers_;
  Instant renew_at_ = Instant::min();
  std::map<NodeId, Instant> watchers_;  // the nodes that get this node's script calls, until then
  std::size_t relayed_bytes_ = 0;       // to each of them, since the last tick
};

}  // namespace kvorum::node
