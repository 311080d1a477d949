#include "node/features/history/follower_request.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>
#include <vector>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// A hole is reported only if no replica that was asked could still have the entries.
int precedence(LogPiece::Status status) {
  using enum LogPiece::Status;
  constexpr std::array kAscending = {kTruncated, kDiverged, kUnavailable, kOk};
  return static_cast<int>(std::ranges::find(kAscending, status) - kAscending.begin());
}

}  // namespace

FollowerRequest::FollowerRequest(const Deps& deps, const LogRequest& request)
    : PeerRequest(deps.cluster.queries), deps_(deps) {
  for (const auto& [id, after] : request.after) {
    wanted_.emplace(id, Wanted{after});
  }
}

Result<void> FollowerRequest::start(Session& session, const Command& /*command*/) {
  time_ = deps_.cluster.clock.system_time();
  round_ = deps_.partitions.group0().read_index().request(session.id, deps_.runtime.now().mono);
  ask_replicas(session.id);
  return {};
}

bool FollowerRequest::has_current_metadata() const {
  return deps_.partitions.group0().read_index().confirmed() >= round_;
}

bool FollowerRequest::ready(Session& session) {
  while (queries_.settled(session.id)) {
    take_answers(session.id);
    if (has_timed_out_ || !ask_replicas(session.id)) {
      return has_current_metadata();
    }
  }
  return false;
}

std::optional<Error> FollowerRequest::cancel(Session& session) {
  if (!has_current_metadata()) {
    queries_.take(session.id);
    return deps_.cluster.health.no_leader();
  }
  has_timed_out_ = true;
  return PeerRequest::cancel(session);
}

NodeId FollowerRequest::next_replica(PartitionId id, const Wanted& wanted) const {
  const auto* const keyspace = deps_.cluster.metadata.keyspace_of(id);
  if (keyspace == nullptr || keyspace->leaderless()) {
    return {};
  }
  auto nodes = deps_.groups.complete_holders(id);
  std::erase_if(nodes, [&](NodeId node) {
    return wanted.asked.contains(node) || !deps_.cluster.membership.reaches(node);
  });
  for (const auto preferred : {deps_.runtime.self(), deps_.groups.leadership(id).leader}) {
    if (std::ranges::contains(nodes, preferred)) {
      return preferred;
    }
  }
  return nodes.empty() ? NodeId() : nodes.front();
}

bool FollowerRequest::ask_replicas(ConnId conn) {
  std::map<NodeId, LogQuery> by_node;
  for (auto& [id, wanted] : wanted_) {
    if (wanted.piece && wanted.piece->status == LogPiece::Status::kOk) {
      continue;
    }
    if (const auto node = next_replica(id, wanted)) {
      wanted.asked.insert(node);
      by_node[node].request.after.emplace(id, wanted.after);
    }
  }
  const auto self = deps_.runtime.self();
  for (auto& [node, message] : by_node) {
    const auto& after = message.request.after;
    message.max_bytes = kMaxLogReplyBytes * after.size() / wanted_.size();
    auto query =
        make_query(self, node, message, after | std::views::keys | std::ranges::to<std::vector>());
    if (node == self) {
      deps_.server.on_message(queries_.ask_self(conn, std::move(query)), message);
    } else {
      queries_.ask(conn, std::move(query));
    }
  }
  return !by_node.empty();
}

void FollowerRequest::take_answers(ConnId conn) {
  for (const auto& [query, answer] : queries_.take(conn)) {
    auto decoded =
        answer && !answer->refused ? decode_message<LogAnswer>(answer->reply) : std::nullopt;
    auto pieces = std::move(decoded).value_or(LogAnswer()).pieces;
    for (const auto id : query.partitions) {
      auto& offered = pieces[id];  // one that is missing is unavailable
      auto& best = wanted_.at(id).piece;
      if (!best || precedence(offered.status) > precedence(best->status)) {
        best = std::move(offered);
      }
    }
  }
}

void FollowerRequest::reply(Session& session) {
  LogReply reply{deps_.runtime.options().cluster,    deps_.cluster.bootstrap.formation(),
                 deps_.cluster.version.current(),    time_,
                 deps_.cluster.metadata.keyspaces(), {}};
  for (auto& [id, wanted] : wanted_) {
    reply.pieces.emplace(id, std::move(wanted.piece).value_or(LogPiece()));
  }
  deps_.sessions.reply(session).bulk(encode_message(reply));
}

}  // namespace kvorum::node
