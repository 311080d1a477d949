#include "node/reporting/stats/info_request.h"

#include "model/cluster/peer_command.h"

namespace kvorum::node {

InfoRequest::InfoRequest(Runtime& runtime, ClusterModule& cluster, GroupDirectory& groups,
                         RequestPtr info)
    : runtime_(runtime), cluster_(cluster), groups_(groups), info_(std::move(info)) {
  timeout = kNoTimeout;
}

Result<void> InfoRequest::start(Session& session, const Command& /*command*/) {
  constexpr Duration kReportTimeout = 500ms;
  deadline_ = runtime_.now().mono + kReportTimeout;
  for (const auto node : outdated_leaders(session)) {
    cluster_.queries.tell(make_query(runtime_.self(), node, ReportRequest{}));
  }
  return {};
}

bool InfoRequest::ready(Session& session) {
  if (runtime_.now().mono >= deadline_ || outdated_leaders(session).empty()) {
    return true;
  }
  if (!timer_) {
    timer_.emplace(runtime_.timers(), [this, conn = session.id] { runtime_.wake(conn); });
    timer_->set(deadline_);
  }
  groups_.wake_on_report(session.id);
  return false;
}

std::vector<NodeId> InfoRequest::outdated_leaders(const Session& session) const {
  std::vector<NodeId> nodes;
  for (const auto& [source, progress] : session.writes.sources()) {
    const auto* const report = groups_.find_remote(source.partition);
    if (report == nullptr || report->applied.value() >= progress.position) {
      continue;
    }
    const auto leader = groups_.leadership(source.partition).leader;
    if (cluster_.membership.is_up(leader) && !has_node(nodes, leader)) {
      nodes.push_back(leader);
    }
  }
  return nodes;
}

}  // namespace kvorum::node
