// MONITOR: sends the commands that this node receives to the connections that asked for them.
#pragma once

#include <vector>

#include "node/cluster/metadata.h"
#include "node/commands/arguments.h"
#include "node/runtime.h"
#include "node/session/session.h"
#include "node/session/sessions.h"

namespace kvorum::node {

class CommandFeed {
 public:
  CommandFeed(Runtime& runtime, Sessions& sessions, const Metadata& metadata)
      : runtime_(runtime), sessions_(sessions), metadata_(metadata) {}

  // It ends when the connection closes or its flag is reset.
  void subscribe(Session& session);
  // No line may be sent in the middle of a long reply.
  static bool is_allowed_in_monitor(const CommandSpec& spec) {
    return (spec.has(cmd::kNodeLocal) && spec.handler != Handler::kMulti) ||
           spec.has(cmd::kNoAuth) || spec.handler == Handler::kMonitor;
  }
  // `args` begins with the name of a command that exists.
  void publish(const Session& sender, Args args) {
    if (has_subscribers()) {
      send(sender.id, sender.keyspace, sender.address, args);
    }
  }
  bool has_subscribers() const { return !subscribers_.empty(); }
  // For a script that this node runs.
  void publish_script_call(KeyspaceId keyspace, Args args) {
    send(ConnId(), keyspace, "lua", args);
  }

 private:
  void send(ConnId sender, KeyspaceId keyspace, ByteView address, Args args);

  Runtime& runtime_;
  Sessions& sessions_;
  const Metadata& metadata_;
  std::vector<ConnId> subscribers_;
};

}  // namespace kvorum::node
