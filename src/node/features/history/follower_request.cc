#include "node/features/history/follower_request.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>
#include <vector>

#include "node/base/cluster/last_backup.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// A hole is reported only if no replica that was asked could still have the entries.
int piece_precedence(ByteView piece) {
  using enum LogPiece::Status;
  constexpr std::array kAscending = {kTruncated, kDiverged, kUnavailable, kOk};
  return static_cast<int>(std::ranges::find(kAscending, LogAnswer::status_of(piece)) -
                          kAscending.begin());
}

bool is_served_piece(ByteView piece) {
  return !piece.empty() && LogAnswer::status_of(piece) == LogPiece::Status::kOk;
}

}  // namespace

FollowerRequest::FollowerRequest(const Deps& deps, const LogRequest& request)
    : PeerRequest(deps.cluster.queries), deps_(deps) {
  for (const auto& [id, after] : request.after) {
    wanted_.emplace(id, Wanted{after});
  }
}

Result<void> FollowerRequest::start(Session& session, const Command& /*command*/) {
  conn_ = session.id;
  started_ = deps_.runtime.now().mono;
  time_ = deps_.cluster.clock.system_time();
  round_ = deps_.partitions.group0().read_index().request(conn_, started_);
  for (auto& [id, wanted] : wanted_) {
    wanted.hint = deps_.slow.take(id);
  }
  ask_replicas();
  return {};
}

bool FollowerRequest::has_current_metadata() const {
  return deps_.partitions.group0().read_index().confirmed() >= round_;
}

Instant FollowerRequest::deadline() const {
  auto latest = usual_deadline_;
  for (const auto& wanted : wanted_ | std::views::values) {
    if (wanted.asking) {
      latest = std::max(latest, started_ + 2 * wanted.hint.took);
    }
  }
  return latest;
}

bool FollowerRequest::ready(Session& /*session*/) {
  for (const auto id : std::exchange(open_, {})) {
    queries_.is_answered(conn_, id) ? take_answer(queries_.take(conn_, id)) : open_.push_back(id);
  }
  ask_replicas();
  const auto until = deadline();
  const bool waits = !open_.empty() && !has_timed_out_ && deps_.runtime.now().mono < until;
  timer_.set(waits ? until : Instant::max());
  return !waits && has_current_metadata();
}

std::optional<Error> FollowerRequest::cancel(Session& session) {
  if (!has_current_metadata()) {
    queries_.take(session.id);
    return deps_.cluster.health.no_leader();
  }
  has_timed_out_ = true;
  return std::nullopt;
}

NodeId FollowerRequest::next_replica(PartitionId id, const Wanted& wanted) const {
  const auto* const keyspace = deps_.cluster.metadata.keyspace_of(id);
  if (keyspace == nullptr || keyspace->leaderless()) {
    return {};
  }
  auto nodes = deps_.groups.complete_holders(id);
  std::erase_if(nodes, [&](NodeId node) {
    return wanted.answered.contains(node) || !deps_.cluster.membership.reaches(node);
  });
  if (nodes.size() > 1) {
    std::erase(nodes, wanted.hint.silent);
  }
  for (const auto preferred : {deps_.runtime.self(), deps_.groups.leadership(id).leader}) {
    if (std::ranges::contains(nodes, preferred)) {
      return preferred;
    }
  }
  return nodes.empty() ? NodeId() : nodes.front();
}

void FollowerRequest::ask_replicas() {
  std::map<NodeId, LogQuery> by_node;
  for (auto& [id, wanted] : wanted_) {
    if (wanted.asking || is_served_piece(wanted.piece)) {
      continue;
    }
    wanted.asking = next_replica(id, wanted);
    if (wanted.asking) {
      by_node[wanted.asking].request.after.emplace(id, wanted.after);
    }
  }
  const auto self = deps_.runtime.self();
  for (auto& [node, message] : by_node) {
    const auto& after = message.request.after;
    message.max_bytes = kMaxLogReplyBytes * after.size() / wanted_.size();
    auto query =
        make_query(self, node, message, after | std::views::keys | std::ranges::to<std::vector>());
    if (node == self) {
      query = queries_.ask_self(conn_, std::move(query));
      deps_.slow.on_asked(open_.emplace_back(query.id), conn_, started_);
      deps_.server.on_message(query, message);
    } else {
      deps_.slow.on_asked(open_.emplace_back(queries_.ask(conn_, std::move(query))), conn_,
                          started_);
    }
  }
}

void FollowerRequest::take_answer(Queries::Asked asked) {
  auto& answer = asked.answer;
  const auto decoded =
      answer && !answer->refused
          ? decode_message<LogAnswer>(answers_.emplace_back(std::move(answer->reply)))
          : std::nullopt;
  for (const auto id : asked.query.partitions) {
    auto& wanted = wanted_.at(id);
    const auto node = std::exchange(wanted.asking, NodeId());
    if (decoded && !decoded->pieces.empty() && !decoded->pieces.contains(id)) {
      continue;  // the same replica is asked again
    }
    wanted.answered.insert(node);
    const auto offered =
        decoded && decoded->pieces.contains(id) ? decoded->pieces.at(id) : ByteView(unavailable_);
    if (wanted.piece.empty() || piece_precedence(offered) > piece_precedence(wanted.piece)) {
      wanted.piece = offered;
    }
    if (is_served_piece(offered)) {
      usual_deadline_ =
          std::min(usual_deadline_, deps_.runtime.now().mono + SlowPartitions::kReplyDelay);
    }
  }
}

void FollowerRequest::reply(Session& session) {
  queries_.take(conn_);
  const auto head = encode_message(LogReply{deps_.runtime.options().cluster,
                                            deps_.cluster.bootstrap.formation(),
                                            deps_.cluster.version.current(),
                                            time_,
                                            deps_.cluster.metadata.keyspaces(),
                                            {},
                                            history_time(deps_.partitions.machine())});
  std::vector<ByteView> parts{head};
  std::deque<Bytes> ids;
  for (const auto& [id, wanted] : wanted_) {
    if (wanted.asking) {
      deps_.slow.on_missed(id, wanted.asking);
    }
    put_varint(ids.emplace_back(), id.value());
    parts.emplace_back(ids.back());
    parts.push_back(wanted.asking || wanted.piece.empty() ? ByteView(unavailable_) : wanted.piece);
  }
  deps_.sessions.reply(session).bulk_parts(parts);
}

}  // namespace kvorum::node
