// INFO counts the keys of other nodes' partitions from their leaders' reports. If a report is older
// than a write of the connection, INFO asks for a new one, and waits briefly.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/replication/ordered/group_directory.h"

namespace kvorum::node {

class InfoRequest final : public Request {
 public:
  // `info` is the immediate request that writes the reply.
  InfoRequest(Runtime& runtime, ClusterModule& cluster, GroupDirectory& groups, RequestPtr info);

  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override;
  void reply(Session& session) override { info_->reply(session); }

 private:
  // The leaders whose reports lack a write of the session, without those that are not heard.
  std::vector<NodeId> outdated_leaders(const Session& session) const;

  Runtime& runtime_;
  ClusterModule& cluster_;
  GroupDirectory& groups_;
  RequestPtr info_;
  std::optional<Timer> timer_;
  Instant deadline_;  // the reply then has the old statistics
};

}  // namespace kvorum::node
